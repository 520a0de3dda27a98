#!/bin/sh
# Installs the packages with which integration/otlpclients sends from Node: OpenTelemetry's SDK, pino, OpenAI's
# client and their instrumentations. They go into the user's cache.
set -eu
from=$(cd "$(dirname "$0")/otlpclients/testdata" && pwd)
dir=${XDG_CACHE_HOME:-$HOME/.cache}/clew-tests/sdks
mkdir -p "$dir"
cd "$dir"
cmp -s "$from/package.json" installed.json && exit
cp "$from/package.json" .
npm install --prefix . --no-audit --no-fund --ignore-scripts --loglevel=error
cp "$from/package.json" installed.json
