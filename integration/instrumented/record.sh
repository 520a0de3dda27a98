#!/bin/sh
# Usage: record.sh [FIRST_PORT]
#
# Records the spans of two small programs, one with OpenTelemetry's JavaScript SDK and one with its Go SDK.
# They use PostgreSQL, Redis, RabbitMQ and Kafka, and call each other over HTTP. The spans replace the files in
# querier/testdata/instrumented, from which TestGraphOfInstrumentations builds the service graph.
#
# PATH must have go, node, npm, initdb, postgres, redis-server, rabbitmq-server, erl and epmd. All servers
# listen on 127.0.0.1, on nine ports from FIRST_PORT. Some of these ports are in the names of nodes, so the
# test needs the default.
set -eu
cd "$(dirname "$0")"
first=${1:-25100}
export POSTGRES_PORT=$first REDIS_PORT=$((first + 1)) RABBITMQ_PORT=$((first + 2)) SHOP_PORT=$((first + 3)) STOCK_PORT=$((first + 4)) DRIVER_PORT=$((first + 5))
export KAFKA_PORT=$((first + 8))
out=../../querier/testdata/instrumented
tmp=$(mktemp -d)
pids=
# shellcheck disable=SC2086 # a list of words
trap 'kill $pids 2>/dev/null; wait; rm -rf "$tmp"' EXIT

go build -o "$tmp/stock" ./stock
cp -r shop "$tmp/shop"
(cd "$tmp/shop" && npm install --no-audit --no-fund --silent)

# PostgreSQL refuses to run as root.
as=
mkdir "$tmp/postgres"
if [ "$(id -u)" = 0 ]; then
  as="setpriv --reuid=nobody --regid=$(id -g nobody) --clear-groups"
  chmod 755 "$tmp"
  chown nobody "$tmp/postgres"
fi
(
  cd "$tmp/postgres"
  $as initdb -D data -U app -A trust --no-sync >/dev/null
  printf 'CREATE DATABASE orders\nCREATE DATABASE stock\n' | $as postgres --single -D data postgres >/dev/null
)
$as postgres -D "$tmp/postgres/data" -h 127.0.0.1 -p "$POSTGRES_PORT" -k '' &
pids="$pids $!"

redis-server --bind 127.0.0.1 --port "$REDIS_PORT" --save '' --dir "$tmp" --loglevel warning &
pids="$pids $!"

export ERL_EPMD_ADDRESS=127.0.0.1 ERL_EPMD_PORT=$((first + 6))
epmd &
pids="$pids $!"
HOME=$tmp RABBITMQ_NODENAME=recording@localhost RABBITMQ_NODE_IP_ADDRESS=127.0.0.1 RABBITMQ_NODE_PORT=$RABBITMQ_PORT RABBITMQ_DIST_PORT=$((first + 7)) \
  RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS='-kernel inet_dist_use_interface {127,0,0,1} -start_epmd false' \
  RABBITMQ_MNESIA_BASE=$tmp/rabbitmq RABBITMQ_LOG_BASE=$tmp RABBITMQ_ENABLED_PLUGINS_FILE=$tmp/plugins rabbitmq-server &
pids="$pids $!"

mkdir -p "$out"
node driver.js "$out" "$tmp/stock" "$tmp/shop/shop.js"
