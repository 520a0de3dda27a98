#!/bin/sh
# Usage: conda.sh [--with-libraries] DIRECTORY PROGRAM:PACKAGE...
#
# Installs programs that tests start. A program that is not in PATH is downloaded from conda-forge
# into DIRECTORY in the user's cache, where the tests also look for it. Only the program is kept,
# unless --with-libraries says that it needs the other files of its packages.
set -eu
libraries=
if [ "$1" = --with-libraries ]; then
  libraries=1
  shift
fi
dir=${XDG_CACHE_HOME:-$HOME/.cache}/clew-tests/$1
shift
missing=
for pair; do
  command -v "${pair%:*}" >/dev/null || [ -x "$dir/${pair%:*}" ] || missing="$missing $pair"
done
[ -n "$missing" ] || exit 0
for conda in micromamba mamba conda ''; do
  [ -n "$conda" ] || break
  command -v "$conda" >/dev/null && break
done
if [ "$(uname -s)" != Linux ] || [ -z "$conda" ]; then
  echo "please install$(printf ' %s' $missing | sed 's/:[^ ]*//g'), or micromamba" >&2
  exit 1
fi
mkdir -p "$dir"
new=$(mktemp -d "$dir/new.XXXXXX")
trap 'rm -rf "$new"' EXIT
# shellcheck disable=SC2046 # a list of words
CONDA_PKGS_DIRS="$new/packages" "$conda" create -y -q -p "$new/all" --override-channels -c conda-forge $(printf '%s\n' $missing | cut -d: -f2 | sort -u) >"$new/log" 2>&1 || { cat "$new/log" >&2; exit 1; }
if [ -n "$libraries" ]; then
  kept=$(mktemp -d "$dir/packages.XXXXXX")
  mv "$new/all"/* "$kept/"
fi
for pair in $missing; do
  if [ -n "$libraries" ]; then
    ln -sf "$kept/bin/${pair%:*}" "$dir/"
  else
    mv "$new/all/bin/${pair%:*}" "$dir/"
  fi
done
