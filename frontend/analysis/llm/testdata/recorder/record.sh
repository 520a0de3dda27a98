#!/bin/sh
# Records the spans in the parent directory again. It needs Node 20 and npm, and calls no real model.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cp "$here/package.json" "$here"/*.js "$here"/*.mjs "$work"
cd "$work"
npm install --no-audit --no-fund --ignore-scripts --legacy-peer-deps
for mode in opentelemetry opentelemetry-events openinference; do
  node agent.js "$mode" >"$mode.json"
done
cp opentelemetry.json opentelemetry-events.json openinference.json "$here/.."
for run in vercel5:openai vercel5:anthropic vercel6:openai vercel6:anthropic vercel7:openai openllmetry:openai strands:openai \
  langchain-openinference:openai langchain-openllmetry:openai agents:openai agents:responses adk:gemini; do
  node frameworks.mjs "${run%:*}" "${run#*:}" >"$here/../${run%:*}-${run#*:}.json"
done
