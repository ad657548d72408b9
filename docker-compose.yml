# Three replicas, a balancer on port 9091 that is the one address for pushes and scrapes, and a Prometheus on
# port 9090. docs/containers.md says more.

name: quorumgate

# One service builds it: with an image each, the next `up` would make all replicas anew at once.
x-image: &image
  image: ${QUORUMGATE_IMAGE:-quorumgate}
  pull_policy: never
x-built: &built
  pull_policy: missing
  build:
    context: .
    args: [QUORUMGATE_REVISION, RUST_VERSION]

# Nothing here writes anywhere but to its volume, or needs a privilege.
x-confined: &confined
  read_only: true
  cap_drop: [ALL]
  security_opt: ["no-new-privileges:true"]
  restart: unless-stopped
  # A replica hands over the lead, and finishes what it has accepted.
  stop_grace_period: 60s

x-replica: &replica
  <<: [*image, *confined]
  command:
    - --cluster.listen-address=:9092
    - --cluster.join=gate-0:9092,gate-1:9092,gate-2:9092
    - --cluster.bootstrap-expect=3
  # Handed on where they are set; without the first, nothing is traced.
  environment: [OTEL_EXPORTER_OTLP_ENDPOINT, OTEL_EXPORTER_OTLP_PROTOCOL, OTEL_TRACES_SAMPLER, OTEL_TRACES_SAMPLER_ARG]
  healthcheck:
    test: [CMD, /bin/quorumgate, ctl, ready]
    interval: 2s
    timeout: 5s
    start_period: 60s

services:
  gate-0: {<<: [*built, *replica], hostname: gate-0, volumes: ["gate-0:/data"]}
  gate-1: {<<: *replica, hostname: gate-1, volumes: ["gate-1:/data"]}
  gate-2: {<<: *replica, hostname: gate-2, volumes: ["gate-2:/data"]}

  gateway:
    <<: *confined
    image: ${HAPROXY_IMAGE:-haproxy:3.2-alpine}
    ports: ["${QUORUMGATE_PORT:-9091}:9091"]
    volumes: ["./deploy/compose/haproxy.cfg:/usr/local/etc/haproxy/haproxy.cfg:ro"]
    healthcheck:
      test: [CMD, wget, -q, -O, /dev/null, "http://127.0.0.1:9091/-/ready"]
      interval: 2s
      timeout: 5s
      start_period: 60s

  prometheus:
    <<: *confined
    image: ${PROMETHEUS_IMAGE:-prom/prometheus:v3.13.1}
    ports: ["${PROMETHEUS_PORT:-127.0.0.1:9090}:9090"]
    volumes:
      - ./deploy/compose/prometheus.yml:/etc/prometheus/prometheus.yml:ro
      - ./helm/pushgateway/files/alerts.yml:/etc/prometheus/alerts.yml:ro
      - prometheus:/prometheus

  # docker compose --profile dashboards up --wait
  grafana:
    <<: *confined
    profiles: [dashboards]
    image: ${GRAFANA_IMAGE:-grafana/grafana:12.1.1}
    ports: ["${GRAFANA_PORT:-127.0.0.1:3000}:3000"]
    environment:
      # Everybody may look and nobody can log in, so the image's well-known password opens nothing.
      GF_AUTH_ANONYMOUS_ENABLED: "true"
      GF_AUTH_BASIC_ENABLED: "false"
      GF_AUTH_DISABLE_LOGIN_FORM: "true"
      GF_ANALYTICS_REPORTING_ENABLED: "false"
      GF_DASHBOARDS_DEFAULT_HOME_DASHBOARD_PATH: /dashboards/quorumgate.json
    tmpfs: [/tmp]
    volumes:
      - ./deploy/compose/grafana-datasource.yml:/etc/grafana/provisioning/datasources/quorumgate.yml:ro
      - ./deploy/compose/grafana-dashboards.yml:/etc/grafana/provisioning/dashboards/quorumgate.yml:ro
      - ./helm/pushgateway/files/dashboards:/dashboards:ro
      - grafana:/var/lib/grafana

  # OTEL_EXPORTER_OTLP_ENDPOINT=http://collector:4318 docker compose --profile traces up --wait
  collector:
    <<: *confined
    profiles: [traces]
    image: ${COLLECTOR_IMAGE:-otel/opentelemetry-collector:0.135.0}
    command: [--config=/etc/collector.yml]
    volumes: ["./deploy/compose/collector.yml:/etc/collector.yml:ro"]

  jaeger:
    <<: *confined
    profiles: [traces]
    image: ${JAEGER_IMAGE:-jaegertracing/jaeger:2.10.0}
    ports: ["${JAEGER_PORT:-127.0.0.1:16686}:16686"]

  # Only by deploy/compose/drill, which takes a replica away meanwhile.
  drill:
    <<: [*image, *confined]
    profiles: [drill]
    restart: "no"
    healthcheck: {disable: true}
    entrypoint: [/bin/quorumgate, drill, "--endpoint=gate-0:9091,gate-1:9091,gate-2:9091", --fault=manual]

volumes: {gate-0: , gate-1: , gate-2: , prometheus: , grafana: }
