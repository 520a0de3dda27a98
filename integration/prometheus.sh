#!/bin/sh
# Installs Prometheus, promtool and Alertmanager for the tests of dashboards, remote write and alerts, and
# curl for the commands of the manual.
# It installs only as root on Debian; elsewhere it prints what is missing.
set -eu
command -v curl >/dev/null && command -v prometheus >/dev/null && command -v promtool >/dev/null &&
  { command -v prometheus-alertmanager || command -v alertmanager; } >/dev/null && exit 0
if [ "$(id -u)" = 0 ] && command -v apt-get >/dev/null; then
  apt-get update -qq
  DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends curl prometheus prometheus-alertmanager >/dev/null
else
  echo "please install prometheus, alertmanager and curl, which the tests of dashboards, alerts and the manual need" >&2
  exit 1
fi
