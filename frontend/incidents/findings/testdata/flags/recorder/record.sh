#!/bin/sh
# Records the evaluations in the parent directory again. It needs Node 20, npm and Python 3.11.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$here/package.json" "$here/shop.js" "$work"
cd "$work"
npm install --no-audit --no-fund --ignore-scripts
for hook in SpanEventHook EventHook SpanHook; do
  node shop.js "$hook" >"$here/../node-$hook.jsonl"
done
python3 -m venv python
python/bin/pip install openfeature-hooks-opentelemetry==0.3.1 openfeature-sdk==0.11.0 \
  opentelemetry-sdk==1.46.2 opentelemetry-exporter-otlp-proto-common==1.46.2
python/bin/python "$here/shop.py" >"$here/../python-TracingHook.jsonl"
