#!/bin/sh
# Installs ip, nftables and mkfs.ext4, which tests use to simulate network partitions and power cuts.
# It installs only as root on Debian; elsewhere it prints what is missing.
set -eu
missing=
command -v ip >/dev/null || missing="$missing iproute2"
command -v nft >/dev/null || missing="$missing nftables"
command -v mkfs.ext4 >/dev/null || missing="$missing e2fsprogs"
[ -n "$missing" ] || exit 0
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  apt-get update -qq
  # shellcheck disable=SC2086 # a list of words
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends $missing >/dev/null
else
  echo "please install:$missing" >&2
  exit 1
fi
