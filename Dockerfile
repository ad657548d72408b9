# The static binary and its licences. docs/containers.md describes the image.
# Every command runs on the build machine's architecture, so a build for another one needs no emulation.
# There is no `# syntax=` line, so that a native build works offline if the build image has the tools and crates.
# Those are Rust's musl target, Zig, cargo-zigbuild, and the crates of this project and of cargo-auditable.
# The build also works without BuildKit: that builder sets no platform arguments, and runs every stage.

ARG RUST_VERSION=1.95.0
# The version in Cargo.toml, for the image label.
ARG VERSION=0.6.0
# Where the binary comes from: `build` compiles it, `ready` takes ./quorumgate from the build context.
ARG SOURCE=build
# `dist` compiles the binary as it is published. `release` compiles faster, and links glibc instead of musl.
ARG BUILD_PROFILE=dist
# Provides the C libraries, if `ready` takes a dynamically linked binary.
ARG LIBRARIES_IMAGE=debian:bookworm-slim

FROM ${LIBRARIES_IMAGE} AS libraries

# Not rust:*-slim, which lacks the make that jemalloc is built with.
FROM --platform=${BUILDPLATFORM:-linux} rust:${RUST_VERSION}-bookworm AS toolchain
ARG TARGETARCH
# The target architecture, as Debian (ARCH) and the compilers (CPU) name it.
RUN arch=${TARGETARCH:-$(dpkg --print-architecture)} \
 && echo "ARCH=$arch CPU=$(echo "$arch" | sed 's/amd64/x86_64/; s/arm64/aarch64/')" > /target.env
RUN . /target.env; command -v "$CPU-linux-gnu-strip" || { apt-get update \
 && apt-get install -y --no-install-recommends "binutils-$(echo "$CPU" | tr _ -)-linux-gnu"; }

# Compiles the dependencies for an empty binary, so that a change in src/ does not compile them again.
FROM toolchain AS dependencies
WORKDIR /src
ARG BUILD_PROFILE
# Only the tools of `dist` compile for another architecture.
RUN . /target.env && case $BUILD_PROFILE/$CPU in \
      "release/$(uname -m)") echo BUILD=native ;; \
      release/* | dist/*) echo "BUILD=$ARCH" ;; \
      *) echo "BUILD_PROFILE must be dist or release" >&2 && exit 1 ;; \
    esac >> /target.env
COPY scripts/install-zig scripts/rust-source scripts/
RUN . /target.env; [ "$BUILD" = native ] || command -v cargo-zigbuild || { apt-get update \
 && apt-get install -y --no-install-recommends python3-pip && scripts/install-zig; }
# Without rustup, the build image must have the target or the source of the standard library.
RUN . /target.env; [ "$BUILD" = native ] || ! command -v rustup || rustup target add "$CPU-unknown-linux-musl"
RUN . /target.env; [ "$BUILD" = native ] || cargo install --locked --root /usr/local cargo-auditable@0.7.7
# With whole-program optimisation, the binary takes longer to compile and is smaller.
ENV CARGO_PROFILE_DIST_LTO=fat CARGO_PROFILE_DIST_CODEGEN_UNITS=1 CARGO_PROFILE_DIST_DEBUG=false
COPY Cargo.toml Cargo.lock ./
COPY scripts/build-release scripts/notices scripts/
COPY licenses licenses
# Without the tables of tests and benchmarks, whose files are not here.
RUN . /target.env && sed -i '/^\[\[/,/^$/d' Cargo.toml \
 && mkdir src && touch src/lib.rs && echo 'fn main() {}' | tee build.rs > src/main.rs \
 && mkdir /out && scripts/notices "$BUILD" > /out/THIRD-PARTY-NOTICES \
 && scripts/build-release "$BUILD"

FROM dependencies AS build
COPY build.rs ./
COPY build build
COPY proto proto
COPY templates templates
COPY src src
COPY LICENSE /out/
# Shown by `quorumgate --version`.
ARG QUORUMGATE_REVISION
# The copied files are older than the empty ones that cargo has compiled.
RUN . /target.env && touch build.rs src/lib.rs src/main.rs \
 && binary=$(scripts/build-release "$BUILD") && cp "$binary" /out/

# An unpacked release archive has all three files. They are patterns, because the repository has no binary.
FROM scratch AS ready
COPY quorumgat[e] LICENSE* THIRD-PARTY-NOTICES* /out/

FROM ${SOURCE} AS program

# The root of the image.
FROM toolchain AS root
COPY --from=libraries / /debian
WORKDIR /image
COPY --from=program /out ./
# Manifests that were written for the Pushgateway name its binary.
RUN . /target.env && mkdir bin \
 && install --strip --strip-program="$CPU-linux-gnu-strip" quorumgate bin/ && rm quorumgate \
 && ln -s quorumgate bin/pushgateway \
 && find . -maxdepth 1 -type f -exec chmod 644 {} + \
 && mkdir etc && echo 'hosts: files dns' > etc/nsswitch.conf \
 && echo 'nobody:x:65534:65534:nobody:/:/bin/false' > etc/passwd && echo 'nobody:x:65534:' > etc/group
# Only a dynamically linked binary needs libraries. readelf, because ldd cannot read another architecture's binary.
RUN . /target.env && lib=lib/$CPU-linux-gnu \
 && loader=$(readelf -l bin/quorumgate | sed -n 's/.*interpreter: \(.*\)]/\1/p') \
 && if [ -z "$loader" ]; then exit 0; fi \
 && install -D "/debian/$lib/${loader##*/}" ".$loader" \
 && for name in $(readelf -d bin/quorumgate | sed -n 's/.*(NEEDED).*\[\(.*\)]/\1/p' | grep -v '^ld-'); do \
      install -D "/debian/$lib/$name" "$lib/$name" || exit; \
    done \
 && cd /debian && cp --parents usr/share/doc/libc6/copyright usr/share/doc/gcc-*-base/copyright \
      usr/share/common-licenses/LGPL-2.1 usr/share/common-licenses/GPL-3 /image
# A native build fails here if a library is missing, or if the image's label would name another version.
ARG VERSION
RUN . /target.env; [ "$CPU" != "$(uname -m)" ] \
 || chroot . /bin/quorumgate --version | tee /dev/stderr | grep -qF "version $VERSION " \
 || { echo "VERSION=$VERSION, in the Dockerfile, is not the binary's"; exit 1; }
# A new volume takes its owner and mode from the directory that it covers. An arbitrary UID is in group 0.
# /pushgateway is the Pushgateway's working directory, so a relative --persistence.file stays where it was;
# the default data directory, `data`, links to /data there.
# /peer-secret is for the volume in which the replicas of docker-compose.yml share their generated secret.
RUN install --directory --owner=65534 --group=0 --mode=775 data pushgateway peer-secret \
 && ln -s /data pushgateway/data && install --directory --mode=1777 tmp

FROM scratch
COPY --from=root /image /
USER 65534:65534
WORKDIR /pushgateway
VOLUME /data
# The HTTP port and the peer port.
EXPOSE 9091 9092
HEALTHCHECK --interval=10s --timeout=5s --start-period=60s CMD ["/bin/quorumgate", "ctl", "healthy"]
ENTRYPOINT ["/bin/quorumgate"]
ARG VERSION
ARG QUORUMGATE_REVISION
LABEL org.opencontainers.image.title="quorumgate" \
      org.opencontainers.image.description="A Prometheus Pushgateway with a quorum" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.version="${VERSION}" \
      org.opencontainers.image.revision="${QUORUMGATE_REVISION}"
