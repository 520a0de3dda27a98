#!/bin/sh
# Installs nginx, behind which the tests of the gateway log in.
# It installs only as root on Debian; elsewhere it prints what is missing.
set -eu
command -v nginx >/dev/null && exit 0
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends nginx-light >/dev/null
else
  echo "please install nginx, which the tests of the gateway need" >&2
  exit 1
fi
