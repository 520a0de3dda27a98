#!/bin/sh
# Checks the tools with which integration/recipes builds its programs, and prints what is missing. It installs none,
# because Debian's are too old. As root on Debian, it installs the servers that the programs use. The tests themselves
# download the libraries, because they take their names from the manual.
set -eu
status=0
missing() {
  echo "please install $1" >&2
  status=1
}
# need NAME OLDEST PROGRAM takes the first number that PROGRAM --version prints as its version.
need() {
  found=$("$3" --version 2>/dev/null | grep -Eo '[0-9]+(\.[0-9]+)*' | head -n 1)
  printf '%s\n' "$2" "$found" | sort -CV || missing "$1 $2 or later"
}
need JDK 25 javac
need Maven 3.10 mvn
need Node.js 26 node
need Python 3.15 python3
need Rust 1.100 cargo
python3 -c 'import ensurepip' 2>/dev/null || missing "Python's venv"
{ cargo clippy --version && cargo fmt --version; } >/dev/null 2>&1 || missing 'clippy and rustfmt, for example with rustup'
has_servers() {
  command -v redis-server && command -v psql && { command -v initdb || ls /usr/lib/postgresql/*/bin/initdb; }
} >/dev/null 2>&1
if ! has_servers && [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends postgresql redis-server >/dev/null
fi
has_servers || missing 'PostgreSQL 15 or later, and Redis'
exit "$status"
