#!/bin/sh
# Makes sure that what the browser tests need is there: Node, npm, Chromium and Jaeger's
# server, for its UI; and for pictures (setup.sh fonts) the typefaces that the styles ask for
# first. As root on Debian it installs what is missing, except Node: Debian's is too old.
set -eu
node=$(node -p 'parseInt(process.versions.node)' 2>/dev/null) || node=0
if [ "$node" -lt 26 ] || ! command -v npm >/dev/null; then
  echo "please install Node 26 or newer, with npm: https://nodejs.org" >&2
  exit 1
fi
missing=
browser=${CHROMIUM:-}
for name in chromium-headless-shell chromium chromium-browser google-chrome; do
  ! command -v $name >/dev/null || browser=$name
done
[ -n "$browser" ] || missing="$missing chromium-headless-shell"
if [ "${1:-}" = fonts ]; then
  for font in inter jetbrains-mono; do
    [ -e "/usr/share/doc/fonts-$font" ] || missing="$missing fonts-$font"
  done
fi
[ "${1:-}" = fonts ] || "$(dirname "$0")/../conda.sh" jaeger jaeger-query:jaeger-query
[ -n "$missing" ] || exit 0
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  apt-get update -qq
  # shellcheck disable=SC2086 # a list of words
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
else
  echo "please install:$missing" >&2
  exit 1
fi
