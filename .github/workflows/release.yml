# docs/releasing.md describes what this publishes, and how to verify it.
#
# The workflows need no secrets. They need a public repository, or a GitHub plan that includes attestations.
# To set up the repository:
# - Enable private vulnerability reporting, which SECURITY.md refers to.
# - Restrict who can create `v*` tags.
# - The workflows refer to actions by tag. Pin them to commits.
# - After the first release, make both packages public.
name: Release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

concurrency:
  group: release-${{ github.ref }}

defaults:
  run:
    shell: bash

env:
  REGISTRY: ghcr.io

jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      version: ${{ steps.tag.outputs.version }}
      image: ${{ steps.tag.outputs.image }}
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - name: Compare the tag with the version and the changelog
        id: tag
        run: |
          scripts/version --check
          version=$(scripts/version)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "::error::The tag is $GITHUB_REF_NAME, but the version is $version. See docs/releasing.md."
            exit 1
          fi
          if [[ $version != *-* ]] && [ "$(grep -m 1 '^## ' CHANGELOG.md)" != "## $version" ]; then
            echo "::error::The first section of CHANGELOG.md is not '## $version'. See docs/releasing.md."
            exit 1
          fi
          # Registries accept only lower-case names.
          printf '%s\n' "version=$version" "image=$REGISTRY/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"

  ci:
    needs: check
    uses: ./.github/workflows/ci.yml

  # Compiling runs the build scripts of dependencies, so this job may neither publish nor sign.
  build:
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: rust:1.95.0-bookworm
      options: --init
    steps:
      - uses: actions/checkout@v6
        with:
          persist-credentials: false
      - uses: ./.github/actions/prepare
      - name: Install the tools and Rust's targets
        run: |
          apt-get -qq -y --no-install-recommends install binutils-aarch64-linux-gnu python3-pip qemu-user-static dnsmasq-base
          rustup target add x86_64-unknown-linux-musl aarch64-unknown-linux-musl
      - run: make release release-test
        env:
          IMAGE: ${{ needs.check.outputs.image }}
      - uses: actions/upload-artifact@v6
        with:
          name: dist
          path: target/artifacts
          if-no-files-found: error
          overwrite: true

  publish:
    needs: [check, ci, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write # the release
      packages: write # the image and the chart
      id-token: write # keyless signatures
      attestations: write # provenance
    env:
      VERSION: ${{ needs.check.outputs.version }}
      IMAGE: ${{ needs.check.outputs.image }}
      CHART: ${{ needs.check.outputs.image }}/charts/pushgateway
    steps:
      - uses: actions/checkout@v6
        with:
          # All tags, to find the latest version.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/download-artifact@v7
        with:
          name: dist
          path: dist
      - run: sha256sum --check SHA256SUMS
        working-directory: dist
      - uses: sigstore/cosign-installer@v4.1.2
      - uses: docker/setup-buildx-action@v4
      - uses: docker/login-action@v4
        with:
          registry: ${{ env.REGISTRY }}
          username: ${{ github.actor }}
          password: ${{ github.token }}

      # From the archives, so that the image has the tested binaries and matches the debug files.
      - name: Push the image
        id: image
        run: |
          images=()
          for arch in amd64 arm64; do
            name=quorumgate-$VERSION-linux-$arch
            tar -xzf "dist/$name.tar.gz" -C "$RUNNER_TEMP"
            docker buildx build --file Dockerfile --platform "linux/$arch" --provenance=false \
              --build-arg SOURCE=ready --build-arg "QUORUMGATE_REVISION=$GITHUB_SHA" \
              --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" \
              --output "type=image,name=$IMAGE,push-by-digest=true,name-canonical=true,push=true" \
              --metadata-file "$RUNNER_TEMP/$arch.json" "$RUNNER_TEMP/$name"
            images+=("$IMAGE@$(jq -er '."containerimage.digest"' "$RUNNER_TEMP/$arch.json")")
          done
          docker buildx imagetools create --tag "$IMAGE:$VERSION" "${images[@]}"
          digest=$(docker buildx imagetools inspect "$IMAGE:$VERSION" --format '{{json .Manifest}}' | jq -er .digest)
          echo "digest=$digest" >>"$GITHUB_OUTPUT"
      - name: Push the chart
        id: chart
        env:
          TOKEN: ${{ github.token }}
        run: |
          helm registry login "$REGISTRY" --username "$GITHUB_ACTOR" --password-stdin <<<"$TOKEN"
          helm push "dist/pushgateway-$VERSION.tgz" "oci://${CHART%/*}" 2>&1 | tee "$RUNNER_TEMP/pushed"
          digest=$(grep -oP '^Digest: \Ksha256:[0-9a-f]{64}' "$RUNNER_TEMP/pushed")
          echo "digest=$digest" >>"$GITHUB_OUTPUT"

      - uses: actions/attest-build-provenance@v3
        with:
          subject-path: dist/*
      - uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ env.IMAGE }}
          subject-digest: ${{ steps.image.outputs.digest }}
          push-to-registry: true
      - uses: actions/attest-build-provenance@v3
        with:
          subject-name: ${{ env.CHART }}
          subject-digest: ${{ steps.chart.outputs.digest }}
          push-to-registry: true
      - name: Sign the image, the chart and the checksums
        env:
          IMAGE_DIGEST: ${{ steps.image.outputs.digest }}
          CHART_DIGEST: ${{ steps.chart.outputs.digest }}
        run: |
          cosign sign --yes --recursive "$IMAGE@$IMAGE_DIGEST"
          cosign sign --yes "$CHART@$CHART_DIGEST"
          cosign sign-blob --yes --bundle dist/SHA256SUMS.sigstore.json dist/SHA256SUMS

      - name: Create the release
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          prerelease=false latest=false
          [[ $VERSION != *-* ]] || prerelease=true
          # Neither a pre-release nor a fix of an older version becomes the latest.
          highest=$(git tag --list 'v[0-9]*' | sed /-/d | sort -V | tail -n 1)
          if [ "$highest" = "v$VERSION" ]; then
            latest=true
            docker buildx imagetools create --tag "$IMAGE:latest" "$IMAGE:$VERSION"
          fi
          files=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/v$VERSION
          gh release create "v$VERSION" dist/* --verify-tag --title "$VERSION" \
            --prerelease="$prerelease" --latest="$latest" --notes-file - <<END
          Read the [changelog]($files/CHANGELOG.md) before you [upgrade]($files/docs/upgrade.md).

          - Image: \`$IMAGE:$VERSION\`
          - Chart: \`helm install pushgateway oci://$CHART --version $VERSION\`
          - [Verify the signatures]($files/docs/releasing.md#verify-a-release)
          END
