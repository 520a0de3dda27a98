# Clew: run `make` for the list of targets.
GO ?= go
# A count, not a time: a fuzzer that runs out of time before its corpus is read fails.
FUZZTIME ?= 200x
LINT_VERSION = v2.15.0

# As it is released, without C, paths of this machine and tables for debuggers: so that tests,
# lint and releases share what is compiled. Only the race detector needs C.
export CGO_ENABLED = 0
PLAIN = -trimpath -gcflags=all=-dwarf=false
export GOFLAGS := $(filter-out $(PLAIN),$(GOFLAGS)) $(PLAIN)

# Compilers and linkers end soon, so they collect no garbage below 2 GiB.
TOOLS = env GOGC=off GOMEMLIMIT=2GiB

# Runs tests, and what failed again, alone; how all went is noted in build/tests.
RERUN = $(GO) run ./cmd/internal/rerun

.PHONY: help run up build docs proto image release test test-programs test-build test-integration test-packages test-fuzzers test-system test-clusters test-beside test-race test-released test-summary lint fuzz soak chaos bench steady microbench ui test-ui screenshots

help: ## this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 14

run: $(if $(S3),build) ## run Clew in one process, data in ./clew-data (S3=1: on an S3 server, started with it; RUN="--help")
	@$(GO) run '-toolexec=$(TOOLS)' $(if $(S3),./cmd/internal/withs3,./cmd/clew) $(RUN)

up: build ## run a cluster of eleven processes and an S3 server here, data in ./clew-data/up (docs/cluster.md; UP="--help")
	@$(GO) run ./cmd/internal/up $(UP)

build: ## build the binary into ./build/clew, without tables for debuggers
	$(GO) build '-toolexec=$(TOOLS)' -ldflags=-w -o build/clew ./cmd/clew

# VERSION is what clew says it is; without it, what cmd/clew/version.go says.
PLATFORMS ?= linux/amd64,linux/arm64
image: ## an archive of the container image in build/image, made without an engine (VERSION=1.2.3; docs/install.md)
	@$(GO) run ./cmd/internal/release image -o build/image -platforms '$(PLATFORMS)' -version '$(VERSION)'

release: ## programs for Linux and macOS, .deb and .rpm, with checksums and licences in build/release (VERSION=1.2.3)
	@$(GO) run ./cmd/internal/release binaries -o build/release -version '$(VERSION)'

docs: ## write the references of configuration and metrics in docs, the dashboards, and the chart's schema, from the code
	$(GO) generate ./cmd/clew ./cmd/internal/dashboards
	cd integration/chart && $(GO) test -count 1 -run TestSchema . -update

proto: ## write the Go code of the messages between processes from their .proto files
	$(GO) run ./cmd/internal/protogen

# All is compiled first: go commands that run side by side would each compile what they share.
test: ## all packages, fuzzers, and single processes that are killed, damaged and asked
	@$(MAKE) --no-print-directory -j 2 test-programs test-build
	@rm -f build/tests/test.json
	@$(MAKE) --no-print-directory -j 3 test-integration test-packages test-fuzzers
	@$(RERUN) -again build/tests/test.json

test-system: ## clusters of processes, the chart, packages, and Clew beside other makers' programs
	-@integration/kubernetes.sh
	@$(MAKE) --no-print-directory -j 2 test-programs test-build
	@rm -f build/tests/system.json
	@$(MAKE) --no-print-directory -j 2 test-clusters test-beside
	@$(RERUN) -again build/tests/system.json

# Libraries that only tests use take longer to compile than to run. They do without inlining
# and symbols for debuggers, which halves that time. Benchmarks have them as they are.
# Each name slows every go command down, so those of other modules are apart.
ONLY_IN_TESTS = github.com/apache/arrow-go github.com/goccy github.com/bufbuild github.com/versity github.com/gofiber
ONLY_IN_MODULES = k8s.io sigs.k8s.io helm.sh github.com/cert-manager github.com/openshift github.com/prometheus-operator \
	go.opentelemetry.io/collector/exporter github.com/uber github.com/google/go-tpm github.com/felixge github.com/stretchr
hasty = $(foreach p,$(1),'-gcflags=$(p)/...=-l -dwarf=false')
lint: export GOFLAGS := $(GOFLAGS) $(call hasty,$(ONLY_IN_TESTS))

# What tests build is linked without symbols for debuggers, in half of the time.
test test-system test-race steady: export GOFLAGS := $(GOFLAGS) $(call hasty,$(ONLY_IN_TESTS)) -ldflags=-s '-toolexec=$(TOOLS)'

# Tests collect garbage less often: a fifth less of CPU, for more memory.
test test-system steady: export GOGC ?= 400

# What tests start beside Clew loads while the compiler works.
test-programs:
	-@integration/prometheus.sh
	-@integration/stores.sh

# The first is go build without linking each program. Tests that build clew begin with a copy.
test-build:
	$(GO) list -export ./... >/dev/null
	$(GO) build -o build/clew ./cmd/clew

# go vet is a part of make lint: it reads all libraries a second time.
TEST = $(RERUN) -to build/tests/test.json
TEST_SYSTEM = $(RERUN) -to build/tests/system.json
TESTFLAGS = -vet=off -timeout=20m
# The tests of integration mostly wait, for clocks, disks and processes, and take longest. The
# others are compiled when these leave a processor free.
BESIDE = $(TESTFLAGS) '-toolexec=nice $(TOOLS)'
# Tests of packages with fuzzers are kept, so that they are not linked again to fuzz.
KEEP = -o=build/fuzzers/
FUZZED = $(shell integration/fuzz.sh)
PACKAGES = $(patsubst github.com/clewtrace/clew/%,./%,$(shell $(GO) list -e ./...))
# What make test leaves to make test-system: tests of integration, and packages.
SYSTEM_TESTS = ^Test(Chaos|Chart|ChartTLS|Compose|Departures|Faults|Image|Node|Package|Power|Restarts|RingOfProcesses|Slow|Up|Update|Observed|OnStores|MakeRunOnS3|ClusterOracle|.*InACluster|RemoteWrite.*|RulesBesidePrometheus)$$
SYSTEM_PACKAGES = ./integration/kubernetes ./integration/logintest

test-integration:
	@$(TEST) -- $(TESTFLAGS) $(KEEP) '-skip=$(SYSTEM_TESTS)' ./integration

test-clusters:
	@$(TEST_SYSTEM) -- $(TESTFLAGS) '-run=$(SYSTEM_TESTS)' ./integration

# Those that take longest begin first.
test-packages:
	@$(TEST) -- $(BESIDE) $(KEEP_OTHERS) $(filter-out ./integration $(SYSTEM_PACKAGES) $(FUZZED),./cmd/clew ./storage/backend/s3 ./querier $(PACKAGES))

test-fuzzers:
	@$(TEST) -- $(BESIDE) $(KEEP) $(filter-out ./integration,$(FUZZED))
	@$(MAKE) --no-print-directory fuzz FUZZSHORT=1 FUZZNOTES=build/tests/test.json FUZZTIME=$(FUZZTIME)

# ringdskit takes a minute of CPU to build, mesh half of one: they are in soak.
test-beside:
	@$(TEST_SYSTEM) -- $(BESIDE) $(SYSTEM_PACKAGES)
	@for m in $$(find integration -mindepth 2 -name go.mod -not -path '*/clientgotest/*' -not -path '*/ringdskit/*' -not -path '*/mesh/*' -exec dirname {} \;); do $(TEST_SYSTEM) -C $$m -- $(BESIDE) $(call hasty,$(ONLY_IN_MODULES)) ./... || exit 1; done

# Those that take longest begin first.
test-race: ## the tests under the race detector, on less data
	@rm -f build/tests/race.json
	@CGO_ENABLED=1 $(RERUN) -to build/tests/race.json -- -race -short -vet=off -timeout=40m ./cmd/clew ./querier ./integration $(filter-out ./cmd/clew ./querier ./integration,$(PACKAGES))
	@CGO_ENABLED=1 $(RERUN) -again build/tests/race.json

test-released: ## from the last release to this one and back, one process and a cluster (needs the history in git)
	CLEW_RELEASED=1 $(GO) test -count 1 -v -run '^TestReleased' ./integration

test-summary:
	@$(RERUN) -sum build/tests/*.json

fuzz: ## each fuzzer for FUZZTIME (a count such as 1000x, or a time)
	@GO='$(GO)' FUZZSHORT=$(FUZZSHORT) FUZZNOTES=$(FUZZNOTES) integration/fuzz.sh $(FUZZTIME)

soak: ## long campaigns at full count: fuzzers, oracle, power cuts, kills, damage, round trips (about two hours; docs/soak.md)
	@$(MAKE) --no-print-directory fuzz FUZZTIME=60s
	CLEW_ORACLE_ROUNDS=5000 CLEW_MINUTES_ROUNDS=1000 CLEW_TRACEQL_ROUNDS=2000 $(GO) test -count 1 -timeout 180m -v -run 'Oracle|Failing|Growing' ./querier ./engine ./engine/metrics
	CLEW_FINDINGS_HOURS=24 $(GO) test -count 1 -timeout 120m -v -run CalmDay ./cmd/internal/bench
	$(GO) test -count 50 -timeout 60m -run 'EverySpan|Overflow' ./remotewrite
	CLEW_ODD_REQUESTS=50000 CLEW_MARKER_REQUESTS=200000 $(GO) test -count 1 -timeout 60m -v -run 'OddRequests|Marker' ./cmd/clew
	GOBIN=$(CURDIR)/build $(GO) install github.com/summerwind/h2spec/cmd/h2spec@v2.2.1+incompatible
	CLEW_H2SPEC=$(CURDIR)/build/h2spec $(GO) test -count 1 -v -run H2Spec ./gateway/relay
	cd integration/mesh && $(GO) test -count 1 -v ./...
	cd integration/ringdskit && CLEW_RING_ROUNDS=20000 $(GO) test -count 1 -v ./...
	CLEW_MODEL=large $(GO) test -count 1 -timeout 60m -v ./ingester/replicationmodel
	CLEW_ROSTER_ROUNDS=5000 CLEW_RECENT_ROUNDS=100000 $(GO) test -count 1 -timeout 60m -v -run 'LostReplies|Random' ./cluster/roster ./querier/recent
	CLEW_SIMULATION_ROUNDS=2000 $(GO) test -tags soak -count 1 -timeout 180m -v ./integration/simulation
	CLEW_MANIFEST_ROUNDS=300 $(GO) test -count 1 -timeout 60m -v -run Model ./storage/manifest
	CLEW_QUORUM_ROUNDS=20000 $(GO) test -count 1 -v -run Random ./distributor/replicate
	CLEW_CRASH_ROUNDS=300 CLEW_WAL_ROUNDS=5000 $(GO) test -count 1 -timeout 60m -v -run 'PowerCut|Campaign' ./ingester/... ./compactor
	CLEW_BLOCK_CASES=all $(GO) test -count 1 -timeout 60m ./storage/block/...
	CLEW_STORE_ROUNDS=20000 $(GO) test -count 1 -v -run 'PowerCut|Durable' ./storage/backend/local
	CLEW_CRASH_ROUNDS=350 CLEW_ROUNDTRIPS=10000 $(GO) test -count 1 -timeout 90m -v -run 'Kill|Term|Lossless' ./integration
	CLEW_ALL_DATA=1 $(GO) test -count 1 -v -run RealData ./integration/realdata
	CLEW_GAP_DELETIONS=500 CLEW_AWAY_TIME=3m CLEW_FLIPS=200 $(GO) test -count 1 -timeout 60m -v -run 'NoGap|Away|DiskFull|BitFlips' ./integration
	CLEW_HEAVY_SPANS=6300000 $(GO) test -count 1 -timeout 30m -v -run HeavyQueries ./integration
	CLEW_CLUSTER_ROUNDS=300 $(GO) test -count 1 -timeout 60m -v -run ClusterOracle ./integration
	-integration/netns.sh
	CLEW_FAULT_TIME=60s $(GO) test -count 1 -timeout 90m -v -run Faults ./integration
	CLEW_CLOCKS=1h CLEW_FAULT_TIME=5s $(GO) test -count 1 -timeout 90m -v -run Faults ./integration
	CLEW_CALM_TIME=20m $(GO) test -count 1 -timeout 30m -v -run Calm ./integration
	CLEW_UPDATE=1 $(GO) test -count 1 -timeout 30m -v -run Update ./integration
	-integration/kubernetes.sh node
	CLEW_NODE=1 $(GO) test -count 1 -timeout 60m -v -run 'Node$$' ./integration

# CLEW_SEED has the same faults again.
CHAOS ?= 30m
chaos: ## a cluster of real processes in random trouble for CHAOS, a time (as root on Linux; docs/soak.md)
	integration/netns.sh
	CI=1 CLEW_CHAOS_TIME=$(CHAOS) CLEW_CLOCKS=1h CLEW_UPDATE=1 $(GO) test -count 1 -timeout 0 -v -run Chaos ./integration

bench: ## the table of figures: a real process, a million spans a run (about 10 minutes, longer the first time; BENCH="--help")
	$(GO) run ./cmd/internal/bench $(BENCH)

# So many tests side by side are the load that shows which of them go by the clock. Their programs
# are kept, so that only the first run links.
STEADY ?= 20
STEADY_FLAGS = TESTFLAGS='$(TESTFLAGS) -count=1 -p=3 -parallel=8' KEEP_OTHERS=-o=build/steady/
steady: ## the tests of make test STEADY times in a row, under load, up to the first failure (over an hour; docs/soak.md)
	@$(MAKE) --no-print-directory -j 2 test-programs test-build
	@mkdir -p build/tests
	@for n in $$(seq $(STEADY)); do echo "run $$n of $(STEADY)"; rm -f build/tests/test.json; \
		$(MAKE) --no-print-directory -j 3 test-integration test-packages test-fuzzers $(STEADY_FLAGS) >build/tests/steady.txt 2>&1 && \
		$(RERUN) -sum build/tests/test.json && ! grep -q '"Failed"' build/tests/test.json || { grep -av '^ok\|^fuzz\|no test files' build/tests/steady.txt; exit 1; }; \
		uptime; done

microbench: ## Go benchmarks with allocations
	$(GO) test -run '^$$' -bench . -benchmem ./...

lint: ## golangci-lint
	$(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION) run ./...

ui: ## build the web app anew into frontend/ui/dist, which is committed (needs Node 18 or newer)
	cd frontend/ui && npm ci --no-audit --no-fund --ignore-scripts && npm run -s check && npm run -s test && npm run -s build

test-ui: ## the web app in headless Chromium against a real process (as root on Debian it installs what is missing)
	integration/ui/setup.sh
	cd integration/ui && npm ci --no-audit --no-fund --ignore-scripts
	@rm -f build/tests/ui.json
	@$(RERUN) -to build/tests/ui.json -C integration/ui -with 'node events.mjs'
	@$(RERUN) -again build/tests/ui.json

screenshots: ## pictures of the web app anew into docs/images
	integration/ui/setup.sh fonts
	cd integration/ui && npm ci --no-audit --no-fund --ignore-scripts && npm run -s screenshots
