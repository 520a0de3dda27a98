#!/bin/sh
# Installs the tools with which integration/recipes builds its programs: a JDK, Maven and Python's venv. It installs
# only as root on Debian; elsewhere it prints what is missing. The tests themselves download the libraries, because
# they take their names from the manual.
set -eu
missing=
command -v javac >/dev/null || missing="$missing default-jdk-headless"
command -v mvn >/dev/null || missing="$missing maven"
python3 -c 'import ensurepip' 2>/dev/null || missing="$missing python3-venv"
if [ -n "$missing" ]; then
  if [ "$(id -u)" != 0 ] || ! command -v apt-get >/dev/null; then
    echo "please install:$missing" >&2
    exit 1
  fi
  apt-get update -qq
  # shellcheck disable=SC2086 # a list of words
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
fi
# Debian's Rust is too old for the libraries.
if ! { cargo clippy --version && cargo fmt --version; } >/dev/null 2>&1; then
  echo 'please install a current Rust with clippy and rustfmt, for example with rustup' >&2
  exit 1
fi
