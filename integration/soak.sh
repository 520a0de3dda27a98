#!/usr/bin/env bash
# Runs the long test campaigns at their full size. docs/soak.md says what each one checks, and
# TestSoakScript keeps that page, this script and the tests in agreement.
set -eu
cd "$(dirname "$0")/.."

usage() {
  cat <<'END'
Usage: integration/soak.sh [--print] [CAMPAIGN...]

Runs the named campaigns, or all of them, which takes hours. A failed campaign does not stop
the others. Each run has a new seed. Set CLEW_SEED to repeat one.

  --list    list the campaigns
  --print   print the commands instead of running them
  --help    print this text
END
}

# campaigns calls "$1" with the name, the description and the command of each campaign.
# shellcheck disable=SC2016 # the commands are expanded when they run
campaigns() {
  $1 seeds 'every seeded test with 40 new seeds, or with 5 if it is slow' \
    'make test-seeds'
  $1 fuzz 'every fuzzer for one minute' \
    'integration/fuzz.sh 60s'
  $1 oracles 'queries against brute force' \
    'CLEW_ORACLE_ROUNDS=5000 CLEW_MINUTES_ROUNDS=1000 CLEW_TRACEQL_ROUNDS=2000 CLEW_SEGMENTS_ROUNDS=100 go test -count 1 -timeout 180m -v -run "Oracle|Failing" ./querier ./engine/...'
  $1 retention 'retention rules against brute force' \
    'CLEW_RETENTION_ROUNDS=500 go test -count 1 -timeout 120m -run "RetentionOracle|ThinningsOracle|MillionsOfSplit" ./compactor'
  $1 race 'all tests under the race detector' \
    'CGO_ENABLED=1 go test -race -short -count 1 -timeout 90m ./...'
  $1 promql 'PromQL against a real Prometheus' \
    'CLEW_PROMQL_ROUNDS=3000 go test -count 5 -timeout 60m -v -run PromQLAgainstPrometheus ./integration'
  $1 findings 'findings in a day of healthy traffic' \
    'CLEW_FINDINGS_HOURS=24 go test -count 1 -timeout 120m -v -run CalmDay ./integration/bench'
  $1 fault-kinds 'findings for each kind of fault, and their cost in a large fleet' \
    'CLEW_FINDINGS_FAULTS=110 CLEW_FINDINGS_SERVICES=2000 go test -count 1 -timeout 60m -v -run "AllKinds|ManyServices" ./integration/bench'
  $1 remote-write 'remote write counts every span once' \
    'go test -count 50 -timeout 60m -run "EverySpan|Overflow|EvictionsKeepTotals|NativeHistograms" ./remotewrite'
  $1 requests 'invalid parameters, and data leaks through the gateway' \
    'CLEW_ODD_REQUESTS=50000 CLEW_MARKER_REQUESTS=200000 go test -count 1 -timeout 60m -v -run "OddRequests|Marker" ./cmd/clew'
  $1 config '--verify-config against a real start, for every key' \
    'CLEW_CONFIG_SWEEP=all,distributor,ingester,frontend,querier,compactor,gateway go test -count 1 -timeout 30m -run TestVerifyConfigAgreesOnEveryKey ./cmd/clew'
  $1 h2spec 'HTTP/2 conformance of the gateway' \
    'GOBIN="$PWD/build" go install github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible && CLEW_H2SPEC="$PWD/build/h2spec" go test -count 1 -v -run H2Spec ./gateway/relay'
  $1 mesh 'the Envoy and Istio examples in the manual' \
    'go test -C integration/mesh -count 1 -v ./...'
  $1 ring 'the ring against that of dskit' \
    'CLEW_RING_ROUNDS=20000 go test -C integration/ringdskit -count 1 -v ./...'
  $1 replication-model 'the replication rules in every state of small clusters' \
    'CLEW_MODEL=large go test -count 1 -timeout 60m -v ./ingester/replicationmodel'
  $1 roster 'concurrent roster changes, and queries to failing ingesters' \
    'CLEW_ROSTER_ROUNDS=5000 CLEW_RECENT_ROUNDS=100000 go test -count 1 -timeout 60m -v -run "LostReplies|Random" ./cluster/roster ./querier/recent'
  $1 simulation 'simulated clusters with failing disks, network, store and clocks' \
    'CLEW_SIMULATION_ROUNDS=2000 go test -tags soak -count 1 -timeout 180m -v ./integration/simulation'
  $1 manifest 'the manifest on an unreliable store' \
    'CLEW_MANIFEST_ROUNDS=300 go test -count 1 -timeout 60m -v -run Model ./storage/manifest'
  $1 atscale 'one tenant at a million and at ten million spans per second, on a virtual clock' \
    'CLEW_ATSCALE=full go test -count 1 -timeout 120m -v ./integration/atscale ./cluster/ring'
  $1 deletion-matching 'deletions against brute force, and a query that matches ten million traces' \
    'CLEW_DELETION_ROUNDS=600 CLEW_DELETION_TRACES=10000000 go test -count 1 -timeout 60m -v -run "Oracle|ManyMatches" ./querier/deleter'
  $1 quorum 'quorum writes to unreliable ingesters' \
    'CLEW_QUORUM_ROUNDS=20000 go test -count 1 -v -run Random ./distributor/replicate'
  $1 power-cuts 'power cuts in the ingester, the WAL and the compactor' \
    'CLEW_CRASH_ROUNDS=300 CLEW_WAL_ROUNDS=5000 go test -count 1 -timeout 60m -v -run "PowerCut|Campaign" ./ingester/... ./compactor'
  $1 blocks 'writing, merging, corrupting and reading blocks' \
    'CLEW_BLOCK_CASES=all go test -count 1 -timeout 60m ./storage/block/...'
  $1 local-store 'power cuts in the local object store' \
    'CLEW_STORE_ROUNDS=20000 go test -count 1 -v -run "PowerCut|Durable" ./storage/backend/local'
  $1 kills 'kills under load, and round trips of random OTLP data' \
    'CLEW_CRASH_ROUNDS=350 CLEW_ROUNDTRIPS=10000 go test -count 1 -timeout 90m -v -run "Kill|Term|Lossless" ./integration'
  $1 purge 'deletions leave no byte, also after a kill at each step' \
    'CLEW_CRASH_ROUNDS=1 go test -count 1 -timeout 30m -v -run Purge ./integration ./compactor'
  $1 deletion-oracle 'random deletions, retention rules and archives against brute force' \
    'CLEW_DELETION_ROUNDS=120 go test -count 1 -timeout 120m -v -run "DeletionOracle|RetentionOracle" ./integration/system'
  $1 trino 'exports in Trino against TraceQL' \
    'integration/duckdb.sh; integration/trino.sh; CLEW_TRINO=1 go test -count 1 -timeout 30m -v -run Trino ./integration/sql'
  $1 real-data 'round trips of recorded traces' \
    'CLEW_ALL_DATA=1 go test -count 1 -v -run RealData ./integration/realdata'
  $1 damage 'merges under load, S3 outages, full disks and flipped bits' \
    'CLEW_GAP_DELETIONS=500 CLEW_AWAY_TIME=3m CLEW_FLIPS=200 go test -count 1 -timeout 60m -v -run "NoGap|Away|DiskFull|BitFlips" ./integration'
  $1 memory 'heavy queries under a hard memory limit' \
    'CLEW_HEAVY_SPANS=6300000 go test -count 1 -timeout 30m -v -run HeavyQueries ./integration'
  $1 cluster-oracle 'a cluster against a single process and brute force' \
    'CLEW_CLUSTER_ROUNDS=300 go test -count 1 -timeout 60m -v -run ClusterOracle ./integration/system'
  $1 faults 'a cluster under load with injected faults' \
    'integration/netns.sh; CLEW_FAULT_TIME=60s go test -count 1 -timeout 90m -v -run Faults ./integration/system'
  $1 clock-skew 'the same faults with clocks that are up to an hour off' \
    'integration/netns.sh; CLEW_CLOCKS=1h CLEW_FAULT_TIME=5s go test -count 1 -timeout 90m -v -run Faults ./integration/system'
  $1 calm 'no alert fires in a healthy cluster' \
    'CLEW_CALM_TIME=20m go test -count 1 -timeout 30m -v -run Calm ./integration/system'
  $1 upgrade 'a rolling upgrade and a rollback' \
    'CLEW_UPDATE=1 go test -count 1 -timeout 30m -v -run Update ./integration ./integration/system'
  $1 node 'the Helm chart on a real Kubernetes node' \
    'integration/kubernetes.sh node; CLEW_NODE=1 go test -count 1 -timeout 60m -v -run "Node$" ./integration/system'
}

go() { command "${GO:-go}" "$@"; }
list() { printf '%-18s %s\n' "$1" "$2"; }
name() { printf ' %s ' "$1"; }
chosen() { case " $names " in *" $1 "*) ;; *) return 1 ;; esac; }
show() { ! chosen "$1" || printf '%s: %s\n' "$1" "$3"; }
run() {
  chosen "$1" || return 0
  printf '\n=== %s: %s\n' "$1" "$3"
  # A failed installation does not end the campaign: its tests skip themselves and say what they need.
  (set +e; eval "$3") || failed="$failed $1"
}

action=run names='' failed='' all=$(campaigns name)
for arg; do
  case $arg in
  -h | --help) usage; printf '\nCampaigns:\n'; campaigns list; exit ;;
  --list) campaigns list; exit ;;
  --print) action=show ;;
  *)
    case $all in
    *" $arg "*) names="$names $arg" ;;
    *) echo "unknown campaign or option \"$arg\": see integration/soak.sh --help" >&2; exit 2 ;;
    esac
    ;;
  esac
done
names=${names:-$all}
if [ $action = run ]; then
  # The tests themselves default to one fixed seed.
  export CLEW_SEED=${CLEW_SEED:-$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}
  echo "CLEW_SEED=$CLEW_SEED repeats this run"
fi
trap 'exit 130' INT
campaigns $action
[ -z "$failed" ] || { echo "failed campaigns:$failed" >&2; exit 1; }
