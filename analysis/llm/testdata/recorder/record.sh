#!/bin/sh
# Records the spans in the parent directory again. It needs Node 20 and npm, and calls no real model.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$here/package.json" "$here"/*.js "$work"
cd "$work"
npm install --no-audit --no-fund --ignore-scripts
for mode in opentelemetry opentelemetry-events openinference; do
  node agent.js "$mode" >"$mode.json"
done
cp opentelemetry.json opentelemetry-events.json openinference.json "$here/.."
