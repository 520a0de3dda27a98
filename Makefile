# Clew: run `make` for the list of targets.
GO ?= go
# The default is a count, because a fuzzer fails if its time runs out before it has read its corpus.
FUZZTIME ?= 200x
LINT_VERSION = v2.16.0
NPM_CI = npm ci --no-audit --no-fund --ignore-scripts
MAKEFLAGS += --no-print-directory

# Everything is built like a release: without cgo, local paths or DWARF. Tests, lint and releases
# then share one build cache. Only the race detector needs cgo.
export CGO_ENABLED = 0
# arrow-go's Parquet package links its compute kernels, which Clew never runs. Without inlining they
# are 5 MB smaller. cmd/internal/release/build.go has the same flags.
PLAIN = -trimpath -gcflags=all=-dwarf=false '-gcflags=github.com/apache/arrow-go/v18/arrow/compute/...=-l -dwarf=false'
# They stay in front when make calls itself, because the last -gcflags that matches a package wins.
export GOFLAGS := $(strip $(PLAIN) $(subst $(PLAIN),,$(GOFLAGS)))

# The compiler and the linker are short-lived, so they skip garbage collection below 2 GiB.
TOOLS = env GOGC=off GOMEMLIMIT=2GiB

# Runs tests and records the results in build/tests. -sum judges them. -again first retries browser tests and
# tests that declared themselves too slow.
RERUN = $(GO) run ./cmd/internal/rerun

# The packages that make test and make lint cover, as in make test PACKAGES="./querier ./storage/...".
PACKAGES = ./...

# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z][a-z-]*\):.*/\1/p' $(MAKEFILE_LIST))

help: ## list the targets
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | sed -E 's/:.*## /\t/' | expand -t 15

demo: ## run Clew with a simulated shop, on a temporary folder (DEMO="--help")
	@$(GO) run '-toolexec=$(TOOLS)' ./cmd/clew demo $(DEMO)

run: $(if $(S3),build) ## run Clew as one process, with data in ./clew-data (S3=1 also starts an S3 server and uses it; RUN="--help")
	@$(GO) run '-toolexec=$(TOOLS)' $(if $(S3),./cmd/internal/withs3,./cmd/clew) $(RUN)

up: build ## run a local cluster of eleven processes and an S3 server, with data in ./clew-data/up (docs/cluster.md; UP="--help")
	@$(GO) run ./cmd/internal/up $(UP)

build: ## build the binary into ./build/clew, without debug information
	$(GO) build '-toolexec=$(TOOLS)' -ldflags=-w -o build/clew ./cmd/clew

# VERSION is the version that clew reports. The default is in cmd/clew/version.go.
PLATFORMS ?= linux/amd64,linux/arm64
image: ## build the container image as an archive in build/image, without a container engine (VERSION=1.2.3; docs/install.md)
	@$(GO) run ./cmd/internal/release image -o build/image -platforms '$(PLATFORMS)' -version '$(VERSION)'

release: ## build Linux and macOS binaries, .deb and .rpm packages, checksums and licences into build/release (VERSION=1.2.3 FOR=linux/amd64)
	@$(GO) run ./cmd/internal/release binaries -o build/release -version '$(VERSION)' $(if $(FOR),-platforms '$(FOR)')

record-release: ## on the released commit, record what later versions must keep, and begin the next (NEXT=0.8.0)
	@GO='$(GO)' integration/record-release.sh $(NEXT)

docs: ## generate the configuration and metrics references, the OpenAPI document, the dashboards and the chart's schema
	$(GO) generate ./cmd/internal/openapi ./cmd/clew ./cmd/internal/dashboards
	cd integration/chart && $(GO) test -count 1 -run TestSchema . -update

api: ## generate the OpenAPI document, and from it the types of the web UI (needs Node 26)
	$(GO) generate ./cmd/internal/openapi
	cd frontend/ui && $(NPM_CI) && npm run -s types

proto: ## generate the Go code for the .proto files
	$(GO) run ./cmd/internal/protogen

BASE = main
check: ## lint and test the packages that have changed since the branch BASE, and their direct importers
	@packages=$$($(RERUN) -changed '$(BASE)') || exit; \
	if [ -z "$$packages" ]; then echo 'No package has changed since $(BASE).'; exit; fi; \
	$(MAKE) test ALSO=lint PACKAGES="$$packages" RESULTS=build/tests/check.json

# Everything is compiled first. Otherwise the parallel go commands would each compile the shared packages.
test: ## run the quick tests of all packages, or of PACKAGES (needs only Go)
	@$(MAKE) test-build
	@rm -f $(RESULTS)
	@$(MAKE) -j 4 $(TEST_PARTS) $(ALSO)
	@$(RERUN) $(if $(ABOVE_QUICK),-again,-sum) $(RESULTS)

flags: ## print the environment in which go test shares the build cache of make test: eval "$(make flags)"
	@echo "export CGO_ENABLED=$$CGO_ENABLED GOFLAGS=\"$$GOFLAGS\""

test-system: ## test clusters of processes, and the Helm chart
	@$(MAKE) test-build
	@rm -f build/tests/system.json
	@$(MAKE) -j 2 test-clusters test-chart
	@$(RERUN) -again build/tests/system.json

# The suite clients is a module of its own. The others are those of storage/storagetest/effort.
ALL_SUITES = kubernetes packages stores clouds duckdb recipes collector clients
SUITES ?= $(ALL_SUITES)
UNKNOWN_SUITES = $(filter-out $(ALL_SUITES),$(SUITES))
LEFT_SUITES = $(filter-out clients,$(SUITES))
test-suites: export CLEW_SUITES = $(LEFT_SUITES)
test-suites: ## after make test, install and run the suites whose inputs seldom change (SUITES="stores duckdb"; CONTRIBUTING.md)
	$(if $(UNKNOWN_SUITES),$(error there is no suite $(UNKNOWN_SUITES): choose from $(ALL_SUITES)))
	@for suite in $(SUITES); do integration/$$suite.sh || exit 1; done
	@$(MAKE) test-build
	@rm -f build/tests/suites.json
	@$(MAKE) -j 2 $(if $(LEFT_SUITES),test-left-suites) $(if $(filter clients,$(SUITES)),test-clients)
	@$(RERUN) -again build/tests/suites.json

# The tier of each target (storage/storagetest/effort). make test takes it from the environment.
test-system test-suites test-released microbench: export CLEW_EFFORT = full
check test-race test-race-slow: export CLEW_EFFORT = quick
ABOVE_QUICK = $(filter-out quick,$(CLEW_EFFORT))

# Test-only libraries take longer to compile than to run. They are built without inlining and
# DWARF, which halves the compile time. Benchmarks build them normally. Each entry slows down every
# go command, so the libraries that only the separate modules use have their own list.
ONLY_IN_TESTS = github.com/bufbuild github.com/versity github.com/gofiber
ONLY_IN_MODULES = k8s.io sigs.k8s.io helm.sh github.com/cert-manager github.com/openshift github.com/prometheus-operator \
	go.opentelemetry.io/collector/exporter github.com/uber github.com/google/go-tpm github.com/stretchr
unoptimized = $(foreach p,$(1),'-gcflags=$(p)/...=-l -dwarf=false')

# Test binaries are linked without symbols, which halves the link time.
check flags lint record-release test test-fuzzers test-system test-suites test-released test-seeds test-race-build test-race test-race-slow test-ui steady: export GOFLAGS := $(GOFLAGS) $(call unoptimized,$(ONLY_IN_TESTS)) -ldflags=-s '-toolexec=$(TOOLS)'

# Tests collect garbage less often, which saves a fifth of the CPU time and costs memory.
test test-fuzzers test-system test-suites test-released test-seeds test-ui steady: export GOGC ?= 400

# go list -export compiles every package without linking any binary. Tests that build clew start
# from a copy of build/clew, so they need not link it again.
test-build:
	$(GO) list -export $(PACKAGES) >/dev/null
	$(if $(filter ./... ./integration $(CLUSTERS),$(PACKAGES)),$(GO) build -o build/clew ./cmd/clew)

# go vet is left to make lint, because it reads all libraries a second time.
RESULTS = build/tests/test.json
TESTFLAGS = -vet=off -timeout=40m
# The process tests take longest, and mostly wait for timers, disks and processes. The other tests
# are compiled at a lower priority, so that they use the idle CPU time.
BESIDE = $(TESTFLAGS) '-toolexec=nice $(TOOLS)'
LISTED = $(patsubst github.com/clewtrace/clew/%,./%,$(shell $(GO) list -e $(PACKAGES)))
# The quick tier of this package is TestClusterOracle. Above that tier, make test leaves the package to
# make test-system and make test-released.
CLUSTERS = ./integration/system
SLOWEST = ./cmd/clew ./compactor ./frontend/incidents ./querier ./storage/backend/s3
TEST_PARTS = test-integration test-slowest test-others

test-integration:
	@$(RERUN) -to $(RESULTS) -- $(TESTFLAGS) -count=1 $(filter ./integration $(if $(ABOVE_QUICK),,$(CLUSTERS)),$(LISTED))

test-slowest:
	@$(RERUN) -to $(RESULTS) -- $(BESIDE) $(filter $(SLOWEST),$(LISTED))

test-others:
	@$(RERUN) -to $(RESULTS) -- $(BESIDE) $(filter-out ./integration $(CLUSTERS) $(SLOWEST),$(LISTED))

test-fuzzers: ## run each fuzzer on a few new inputs, which are the same on every machine
	@mkdir -p build/tests
	@rm -f build/tests/fuzzers.json
	@GO='$(GO)' FUZZSHORT=1 FUZZNOTES=build/tests/fuzzers.json integration/fuzz.sh $(FUZZTIME)
	@$(RERUN) -sum build/tests/fuzzers.json

test-clusters:
	@$(RERUN) -to build/tests/system.json -- $(TESTFLAGS) -count=1 '-skip=^TestReleased' $(CLUSTERS)

# The modules ringdskit and mesh run only in make soak: they take 60 and 30 CPU-seconds to build.
# Go's test cache does not see the files that a module's tests read outside that module.
MODULE = $(BESIDE) -count=1 $(call unoptimized,$(ONLY_IN_MODULES)) ./...
test-chart:
	@$(RERUN) -to build/tests/system.json -C integration/chart -- $(MODULE)

test-clients:
	@$(RERUN) -to build/tests/suites.json -C integration/otlpclients -- $(MODULE)

# Above the quick tier, the tests of clusters are in the results of make test-system.
test-left-suites:
	@$(RERUN) -to build/tests/suites.json -left '$(LEFT_SUITES)' -after 'build/tests/test.json $(wildcard build/tests/system.json)' -- $(TESTFLAGS) -count=1 $(LISTED)

# The race detector makes tests ten times slower, so it runs only those in two lists. Their
# packages are compiled first, because each has its own go command.
RACE_LIST = integration/race.txt
test-race-build:
	@CGO_ENABLED=1 $(GO) list -race -export -deps -test -f '{{/* only compiles */}}' $(sort $(shell awk '/^\./ { print $$1 }' $(RACE_LIST)))
test-race: ## run the concurrent tests under the race detector
test-race-slow: ## run the slowest concurrent tests under the race detector
test-race-slow: RACE_LIST = integration/race-slow.txt
test-race test-race-slow: test-%: test-race-build
	@rm -f build/tests/$*.json
	@CGO_ENABLED=1 $(RERUN) -to build/tests/$*.json -list $(RACE_LIST) -- -race $(TESTFLAGS)
	@CGO_ENABLED=1 $(RERUN) -again build/tests/$*.json

test-released: ## upgrade from the previous release, and go back (needs the git history)
	@rm -f build/tests/released.json
	@$(RERUN) -to build/tests/released.json -- $(TESTFLAGS) -count=1 '-run=^TestReleased' $(CLUSTERS)
	@$(RERUN) -again build/tests/released.json

# The first run uses the fixed seed. It shows which tests take a seed, and how long each takes.
test-seeds: export CLEW_EFFORT = full
test-seeds:
	@for target in test test-system test-suites; do CLEW_SEED= $(MAKE) $$target || exit; done
	@CLEW_SUITES='$(LEFT_SUITES)' $(RERUN) -seeds build/tests/test.json build/tests/system.json build/tests/suites.json

test-summary:
	@$(RERUN) -sum build/tests/*.json

test-times: ## after a test target, print the 30 slowest packages and tests
	@$(RERUN) -times build/tests/*.json

fuzz: ## run each fuzzer for FUZZTIME (a count such as 1000x, or a duration)
	@GO='$(GO)' integration/fuzz.sh $(FUZZTIME)

soak: ## run the long test campaigns (hours; SOAK="--list", or names of campaigns; CONTRIBUTING.md)
	@GO='$(GO)' integration/soak.sh $(SOAK)

scores: ## score pages and blame on generated events (SCORES="--seeds 20 FOLDER"; CONTRIBUTING.md)
	$(GO) run ./integration/replay --all $(SCORES)

# Tests use one fixed seed. The targets that search for faults take a new one, unless CLEW_SEED is set.
NEW_SEED = CLEW_SEED=$${CLEW_SEED:-$$(od -An -N4 -tu4 /dev/urandom | tr -d ' ')}

CHAOS ?= 30m
chaos: ## inject random faults into a cluster of real processes for the duration CHAOS (needs root on Linux; CONTRIBUTING.md)
	integration/netns.sh
	$(NEW_SEED) CLEW_EFFORT=soak CLEW_CHAOS_TIME=$(CHAOS) CLEW_CLOCKS=1h $(GO) test -count 1 -timeout 0 -v -run Chaos ./integration/system

bench: ## measure a real process with a million spans per run (15 to 20 minutes, longer the first time; BENCH="--help")
	$(GO) run ./integration/bench $(BENCH)

# Running this many tests in parallel overloads the machine, which exposes tests that depend on timing.
STEADY ?= 20
STEADY_FLAGS = TESTFLAGS='$(TESTFLAGS) -count=1 -p=3 -parallel=8'
steady: ## run the tests of make test STEADY times under load, and stop at the first failure (CONTRIBUTING.md)
	@$(MAKE) test-build
	@mkdir -p build/tests
	@for n in $$(seq $(STEADY)); do echo "run $$n of $(STEADY)"; rm -f build/tests/test.json; \
		$(NEW_SEED) $(MAKE) -j 3 $(TEST_PARTS) $(STEADY_FLAGS) >build/tests/steady.txt 2>&1 && \
		$(RERUN) -sum build/tests/test.json || { grep -av '^ok\|^fuzz\|no test files' build/tests/steady.txt; exit 1; }; \
		uptime; done

microbench: ## run the Go benchmarks and report allocations
	$(GO) test -run '^$$' -bench . -benchmem ./...

lint: ## run golangci-lint
	$(GO) run github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$(LINT_VERSION) run $(PACKAGES)

ui: ## rebuild the web UI into frontend/ui/dist, which is committed (needs Node 26)
	cd frontend/ui && $(NPM_CI) && npm run -s types -- --check && npm run -s check && npm run -s lint && npm run -s test && npm run -s build

test-ui: ## test the web UI in headless Chromium against a real process (UI_TESTS="search trace"; needs Node 26; as root on Debian, installs what else is missing)
	integration/ui/setup.sh
	cd integration/ui && $(NPM_CI)
	@rm -f build/tests/ui.json
	@$(RERUN) -to build/tests/ui.json -C integration/ui -browser 'node events.mjs' -- $(UI_TESTS:=.test.mjs)
	@$(RERUN) -again build/tests/ui.json

screenshots: ## retake the screenshots of the web UI in docs/images
	integration/ui/setup.sh fonts
	cd integration/ui && $(NPM_CI) && npm run -s screenshots
