# A demo: Clew with an S3 server, behind an OpenTelemetry Collector that receives generated
# traces of an online shop. From the repository root:
#   docker compose -f deploy/compose/compose.yaml up --build
# Then open http://localhost:16686. See docs/install.md for details.
name: clew

services:
  clew:
    image: clew
    build:
      context: ../..
      dockerfile: deploy/Dockerfile
    command: [--config, /etc/clew/clew.yaml]
    environment:
      S3_ENDPOINT: http://s3:7070
      S3_ACCESS_KEY: ${S3_ACCESS_KEY:-clew}
      S3_SECRET_KEY: ${S3_SECRET_KEY:-clew-secret}
    volumes:
      - ./clew.yaml:/etc/clew/clew.yaml:ro
      - clew:/data
    ports: # localhost only, because there is no authentication
      - 127.0.0.1:16686:16686 # the UI
      - 127.0.0.1:3200:3200 # Tempo's API, /status, /metrics
    depends_on: [s3]
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    mem_limit: 2g
    stop_grace_period: 20s
    restart: unless-stopped

  s3:
    image: ghcr.io/versity/versitygw:v1.12.0
    entrypoint: [/bin/sh, -c]
    command: [mkdir -p /data/clew && exec versitygw --port :7070 posix /data] # each directory is a bucket
    environment:
      ROOT_ACCESS_KEY: ${S3_ACCESS_KEY:-clew}
      ROOT_SECRET_KEY: ${S3_SECRET_KEY:-clew-secret}
    volumes:
      - s3:/data
    restart: unless-stopped

  collector:
    image: otel/opentelemetry-collector:0.167.0
    command: [--config=/etc/otelcol/config.yaml]
    volumes:
      - ./collector.yaml:/etc/otelcol/config.yaml:ro
    ports: # for your own applications
      - 127.0.0.1:4317:4317
      - 127.0.0.1:4318:4318
    depends_on: [clew]
    restart: unless-stopped

  shop:
    image: clew
    command: [load, --url, "http://collector:4317", --rate, "200", --quiet]
    depends_on: [clew, collector]
    read_only: true
    cap_drop: [ALL]
    security_opt: [no-new-privileges:true]
    restart: unless-stopped

volumes:
  clew:
  s3:
