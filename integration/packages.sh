#!/bin/sh
# Installs what tests need to install and inspect the .deb and .rpm packages: systemctl, ip, rpm, man,
# curl and bash-completion. It installs only as root on Debian; elsewhere it prints what is missing.
set -eu
missing=
command -v systemctl >/dev/null || missing="$missing systemd"
command -v ip >/dev/null || missing="$missing iproute2"
command -v man >/dev/null || missing="$missing man-db"
command -v rpm >/dev/null || missing="$missing rpm"
command -v curl >/dev/null || missing="$missing curl"
[ -e /usr/share/bash-completion/bash_completion ] || missing="$missing bash-completion"
[ -n "$missing" ] || exit 0
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  apt-get update -qq
  # shellcheck disable=SC2086 # a list of words
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
else
  echo "please install:$missing" >&2
  exit 1
fi
