# syntax=docker/dockerfile:1
# Builds the same image as `make image`, with a container engine. From the repository root:
#   docker build -f deploy/Dockerfile -t clew .
FROM --platform=$BUILDPLATFORM golang:1.27 AS build
ARG TARGETOS=linux
ARG TARGETARCH=amd64
ARG VERSION=
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/go/pkg/mod --mount=type=cache,target=/root/.cache/go-build \
    go run ./cmd/internal/release tree -o /image -platforms "$TARGETOS/$TARGETARCH" -version "$VERSION"

FROM scratch
COPY --from=build /image /
ENV PATH=/usr/local/bin CLEW_DATA_DIR=/data CLEW_LISTEN_HOST=0.0.0.0
EXPOSE 3200 4317 4318 16686
VOLUME /data
USER 65532:65532
ENTRYPOINT ["/usr/local/bin/clew"]
LABEL org.opencontainers.image.title="Clew" \
      org.opencontainers.image.description="Distributed tracing backend" \
      org.opencontainers.image.licenses="Apache-2.0" \
      org.opencontainers.image.source="https://github.com/clewtrace/clew"
