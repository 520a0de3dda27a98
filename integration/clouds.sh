#!/bin/sh
# Installs the emulators of Azure Blob Storage and Google Cloud Storage that the tests start: Azurite from
# npm, and fake-gcs-server from source. They go into the user's cache.
set -eu
dir=${XDG_CACHE_HOME:-$HOME/.cache}/clew-tests/clouds
mkdir -p "$dir"
cd "$dir"
[ -x node_modules/.bin/azurite-blob ] || npm install --prefix . --no-audit --no-fund --ignore-scripts --loglevel=error azurite@3.38.0
# The emulator hardly runs most of its libraries, and they compile twice as fast without optimization.
[ -x fake-gcs-server ] || GOBIN=$dir CGO_ENABLED=0 GOFLAGS='-trimpath -gcflags=all=-dwarf=false' go install -ldflags=-s \
  '-gcflags=github.com/...=-N -l -dwarf=false' '-gcflags=google.golang.org/...=-N -l -dwarf=false' \
  '-gcflags=cloud.google.com/...=-N -l -dwarf=false' '-gcflags=go.opentelemetry.io/...=-N -l -dwarf=false' \
  github.com/fsouza/fake-gcs-server@v1.56.1
