#!/usr/bin/env bash
# Runs the long test campaigns, with CLEW_EFFORT=soak. The comment of each test says what it checks.
# TestSoakScript keeps this script and the tests in agreement.
set -eu
cd "$(dirname "$0")/.."

usage() {
  cat <<'END'
Usage: integration/soak.sh [--print] [CAMPAIGN...]

Runs the named campaigns, or all of them, which takes hours. A failed campaign does not stop
the others. Each run has a new seed. Set CLEW_SEED to repeat one.

  --list    list the campaigns
  --print   print the commands, which need CLEW_EFFORT=soak, instead of running them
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
    'go test -count 1 -timeout 180m -v -run "Oracle|Failing" ./querier ./internal/engine/... ./frontend/dispatch ./frontend/ruler'
  $1 retention 'retention rules against brute force' \
    'go test -count 1 -timeout 120m -run "RetentionOracle|ThinningsOracle|MillionsOfSplit" ./compactor ./storage/manifest'
  $1 race 'all quick tests under the race detector' \
    'CGO_ENABLED=1 CLEW_EFFORT=quick go test -race -count 1 -timeout 90m ./...'
  $1 breakdown 'sampled breakdowns and their margins against the exact shares' \
    'go test -count 1 -timeout 60m -v -run "Accuracy|MarginOfRowGroups" ./frontend/analysis/breakdown'
  $1 promql 'PromQL against a real Prometheus' \
    'go test -count 5 -timeout 60m -v -run PromQLAgainstPrometheus ./integration'
  $1 findings 'findings in a day of healthy traffic' \
    'go test -count 1 -timeout 120m -v -run CalmDay ./integration/bench'
  $1 fault-kinds 'findings for each kind of fault, and their cost in a large fleet' \
    'go test -count 1 -timeout 120m -v -run "AllKinds|RandomFaults|ManyServices|BusyFleet" ./integration/bench ./integration/bench/background'
  $1 pages 'alerts follow their incidents under random disturbances, and environments with a round in every minute' \
    'go test -count 1 -timeout 60m ./frontend/incidents'
  $1 ordinary-life 'probes, sidecars and other harmless changes cause no message, and change no incident' \
    'go test -count 10 -timeout 120m -run OrdinaryLifeChangesNoVerdict ./integration/lab/replay'
  $1 faults-apart 'faults in a row, or at once, get the incidents that they get alone' \
    'go test -count 1 -timeout 60m -run FaultsStayApart ./integration/lab/replay'
  $1 paging 'a dead gateway pages within five minutes, hangs page in time, and at most 5 % of the harmless events page' \
    'go test -count 1 -timeout 120m -v -run "DeadGatewayPages|HangsPage|HarmlessEventsSeldomPage" ./integration/lab/replay'
  $1 releases 'under 1 % of identical versions fail the release check through an outage, a scanner or one customer, and bad ones fail' \
    'go test -count 1 -timeout 240m -v -run VersionsThroughTroubles ./frontend/analysis/releasecheck'
  $1 remote-write 'remote write counts every span once' \
    'go test -count 50 -timeout 60m -run "EverySpan|Overflow|EvictionsKeepTotals|NativeHistograms" ./frontend/remotewrite'
  $1 requests 'invalid parameters, and data leaks through the gateway' \
    'go test -count 1 -timeout 60m -v -run "OddRequests|Marker" ./cmd/clew'
  $1 config '--verify-config against a real start, for every key' \
    'go test -count 1 -timeout 30m -run TestVerifyConfigAgreesOnEveryKey ./cmd/clew'
  $1 mesh 'the Envoy and Istio examples in the manual' \
    'go test -C integration/mesh -count 1 -v ./...'
  $1 ring 'the ring against that of dskit' \
    'go test -C integration/ringdskit -count 1 -v ./...'
  $1 replication-model 'the replication rules in every state of small clusters' \
    'go test -count 1 -timeout 60m -v ./ingester/replicationmodel'
  $1 roster 'concurrent roster changes, and queries to failing ingesters' \
    'go test -count 1 -timeout 60m -v -run "LostReplies|Random" ./internal/cluster/roster ./querier/recent'
  $1 simulation 'simulated clusters with failing disks, network, store and clocks' \
    'go test -tags soak -count 1 -timeout 180m -v ./integration/simulation'
  $1 manifest 'the manifest on an unreliable store' \
    'go test -count 1 -timeout 60m -v -run Model ./storage/manifest'
  $1 atscale 'one tenant at a million and at ten million spans per second, on a virtual clock (8 GiB)' \
    'go test -count 1 -timeout 120m -v ./integration/atscale ./internal/cluster/ring'
  $1 deletion-matching 'deletions against brute force, and a query that matches ten million traces' \
    'go test -count 1 -timeout 60m -v -run "Oracle|ManyMatches" ./querier/deleter'
  $1 large 'two weeks of compaction, and trace indexes of their real size' \
    'go test -count 1 -timeout 120m -v -run "DaysOfTraffic|ManySplitTraces|TestRuns" ./compactor/... ./storage/crossblock/...'
  $1 benchmark 'every page and query of the benchmark, on few spans' \
    'go test -count 1 -timeout 30m -v -run Billion ./integration/bench/scale'
  $1 idle 'the requests of an idle cluster in five minutes' \
    'go test -count 1 -timeout 30m -v -run IdleCostsNothing ./integration'
  $1 quorum 'quorum writes to unreliable ingesters' \
    'go test -count 1 -v -run Random ./distributor/replicate'
  $1 power-cuts 'power cuts in the ingester, the WAL and the compactor' \
    'go test -count 1 -timeout 60m -v -run "PowerCut|Campaign|Faults" ./ingester/... ./compactor'
  $1 blocks 'writing, merging, corrupting and reading blocks' \
    'go test -count 1 -timeout 60m ./storage/block/...'
  $1 local-store 'power cuts in the local object store' \
    'go test -count 1 -v -run "PowerCut|Durable" ./storage/backend/local'
  $1 kills 'kills under load, and round trips of random OTLP data' \
    'go test -count 1 -timeout 90m -v -run "Kill|Term|Lossless" ./integration'
  $1 purge 'deletions leave no byte, also after a kill at each step' \
    'go test -count 1 -timeout 30m -v -run Purge ./integration ./compactor'
  $1 deletion-oracle 'random deletions, retention rules and archives against brute force' \
    'go test -count 1 -timeout 120m -v -run "DeletionOracle|RetentionOracle" ./integration/system'
  $1 trino 'exports in Trino against TraceQL (installs 1.4 GB)' \
    'integration/duckdb.sh; integration/trino.sh; go test -count 1 -timeout 30m -v -run Trino ./integration/sql'
  $1 real-data 'round trips of recorded traces' \
    'go test -count 1 -v -run RealData ./integration/realdata'
  $1 damage 'merges under load, S3 outages, full disks and flipped bits' \
    'go test -count 1 -timeout 60m -v -run "NoGap|Away|DiskFull|BitFlips" ./integration'
  $1 memory 'heavy queries under a hard memory limit' \
    'go test -count 1 -timeout 30m -v -run HeavyQueries ./integration'
  $1 customers 'three million customers in little memory' \
    'go test -count 1 -timeout 30m -v -run ManyCustomers ./frontend/clewapi'
  $1 cluster-oracle 'a cluster against a single process and brute force' \
    'go test -count 1 -timeout 60m -v -run ClusterOracle ./integration/system'
  $1 faults 'a cluster under load with injected faults' \
    'integration/netns.sh; go test -count 1 -timeout 90m -v -run Faults ./integration/system'
  $1 clock-skew 'the same faults with clocks that are up to an hour off' \
    'integration/netns.sh; CLEW_CLOCKS=1h go test -count 1 -timeout 90m -v -run Faults ./integration/system'
  $1 calm 'no alert fires in a healthy cluster' \
    'go test -count 1 -timeout 30m -v -run Calm ./integration/system'
  $1 upgrade 'a rolling upgrade and a rollback' \
    'go test -count 1 -timeout 30m -v -run Update ./integration ./integration/system'
  $1 node 'the Helm chart on a real Kubernetes node' \
    'integration/kubernetes.sh node; go test -count 1 -timeout 60m -v -run "Node$" ./integration/system'
}

go() { command "${GO:-go}" "$@"; }
list() { printf '%-18s %s\n' "$1" "$2"; }
name() { printf ' %s ' "$1"; }
chosen() { case " $names " in *" $1 "*) ;; *) return 1 ;; esac; }
show() { ! chosen "$1" || printf '%s: %s\n' "$1" "$3"; }
run() {
  chosen "$1" || return 0
  printf '\n=== %s: %s\n' "$1" "$3"
  # A failed installation does not end the campaign: its tests fail and say what they need.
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
  export CLEW_EFFORT=soak
  echo "CLEW_SEED=$CLEW_SEED repeats this run"
fi
trap 'exit 130' INT
campaigns $action
[ -z "$failed" ] || { echo "failed campaigns:$failed" >&2; exit 1; }
