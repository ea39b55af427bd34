# The build of Exonode. It needs Go, git, make and bash. `make help` lists all targets, and CONTRIBUTING.md
# explains the levels of checks. The longer checks are parts of .ci/nightly, and have no target here.

SHELL := $(or $(shell command -v bash 2>/dev/null),$(error bash is not installed, or not in PATH))
GO ?= go
BIN := bin/exonode
REPO ?= .
ARGS ?=
AGAINST ?=
EVENTS ?= 1000000
FUZZTIME ?= 3s
FUZZ ?= .
SEEDS ?= 1-100
LENGTH ?= 2m
PACE ?= 2s
THINK ?= 500ms
FAULTS ?=
REPLAY ?= yes
RUNS ?= 1
BUG ?=
TRIALS ?= 100
CHECKS ?= 1000
SEED ?= 0
SCENARIO ?= ci
BUGS ?= altered double fork head lost_ack no_lookup overwrite reorder result session stale_read stall unapproved unflushed unheld verdict \
	beyond_proof double_in_commit short_fold tree_dropped lost-session new-ids stale-reads unsynced-log
# Tests sync their files, which proves nothing without a power failure. In memory, syncing is free.
# MEMDIR is in memory if 6 GB are available there and programs can run from it. Tests that cut the
# power or run for long use a disk. The TMPDIR of macOS is too long for the paths of sockets.
MEMDIR ?= $(or $(shell grep -qs ' /dev/shm .*noexec' /proc/mounts || df -k /dev/shm 2>/dev/null | awk 'NR == 2 && $$4 > 6e6 {print "/dev/shm"}'),$(if $(filter /var/folders/%,$(TMPDIR)),,$(TMPDIR)),/tmp)

PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
DIST ?= dist
# In a checkout, git knows the commit, and a tag on an unchanged commit is the version.
COMMIT = $(if $(wildcard .git),$(shell git describe --always --abbrev=40 --exclude '*' --dirty=+changes))
TAG = $(if $(filter-out %+changes,$(COMMIT)),$(shell git describe --tags --exact-match --match 'v[0-9]*' 2>/dev/null))
VERSION = $(TAG:v%=%)
UNTAGGED = $(shell sed -n 's/^const Untagged = "\(.*\)"/\1/p' cmd/internal/provenance/provenance.go)

export GO
export CGO_ENABLED ?= 0

# These flags save a quarter of the time for compiling. They are in GOFLAGS so that every go command below make, in
# scripts and tests too, reuses the same compiled packages.
#   - Programs get no debugging information. To use a debugger, run go build yourself.
#   - The compiler uses one thread, since go already compiles one package per core.
#   - The compiler and the linker collect less garbage.
ifeq ($(origin OWN_GOFLAGS),undefined)
export OWN_GOFLAGS := $(shell GOTOOLCHAIN=local $(GO) env GOFLAGS 2>/dev/null)
endif
export GOFLAGS := '-gcflags=all=-dwarf=false -c=1' '-toolexec=env GOGC=1000 GOMEMLIMIT=1GiB' $(OWN_GOFLAGS)
# LAZYGC goes before another command that should use more memory and less time. Keep it away from nodes that are measured.
LAZYGC := GOGC=400 GOMEMLIMIT=3GiB

# With a profile, every package is compiled a second time, which takes two minutes on two cores. Only releases
# and measurements are worth that. The profile isn't named default.pgo, because go install would then use it.
PGO ?= $(if $(filter bench bench-against bench-peers bench-distant bench-long sizing,$(MAKECMDGOALS)),cmd/exonode/release.pgo,off)

# "make lint" runs vet, and nobody debugs test binaries from here. This halves the time for linking.
GOTEST := $(GO) test -vet=off -ldflags='-s -w'
# INMEM goes before a command, and gives it a directory in memory that is removed at the end. The
# directory always has the same name for a checkout and target. With a new name each time, go test
# could not reuse cached results.
INMEM = dir="$(MEMDIR)"/exonode-$(firstword $(shell ls -di .))-$@ && trap 'rm -rf "$$dir"' EXIT && trap "exit 130" INT TERM HUP && mkdir -p "$$dir" && TMPDIR=$$dir

# Checks run in the order in which they are listed, and Go already uses all cores.
.NOTPARALLEL:

.PHONY: all
all: build

##@ Every day
.PHONY: build demo test test-full check lint generate

BUILD_EXONODE = $(GO) build -pgo=$(PGO) -ldflags '-s -w -X main.release=$(VERSION) -X main.revision=$(COMMIT)' -o $(BIN) ./cmd/exonode

build: ## build bin/exonode and bin/exoguard, both static binaries
	$(BUILD_EXONODE)
	$(GO) build -ldflags '-s -w -X main.release=$(VERSION) -X main.revision=$(COMMIT)' -o $(dir $(BIN))exoguard ./cmd/exoguard

demo: ## run three nodes with a git history, and kill the leader (REPO=path, ARGS=--exit)
	@scripts/ready.sh $(REPO)
	@echo '▸ Building $(BIN). The first time, Go downloads and compiles its libraries, which takes a few minutes.'
	@$(BUILD_EXONODE)
	@$(GO) run ./scripts/demo --binary $(BIN) --repo $(REPO) $(ARGS)

# TESTS runs go test on the target's packages, four at a time, since some mostly wait. It prints each result as it comes.
# -json would imply -v, with which nodes in tests write their logs. Your settings, such as EXONODE_ADDR, are removed.
TESTS = unset $${!EXONODE_@} && packages=$$(scripts/packages.sh $@) && set -o pipefail && \
	$(INMEM) $(LAZYGC) $(GOTEST) -json -v=false -p 4 -parallel 4 $(1) $(ARGS) $$packages | \
	$(GO) run ./scripts/testreport -packages $$(wc -w <<<$$packages)

test: ## test each feature once, and a cluster of three processes (ARGS=-count=1 ignores cached results)
	@echo '▸ Compiling and running the short tests. After make demo, that takes two to five minutes on two cores.'
	@scripts/ready.sh . "$(MEMDIR)"
	@$(call TESTS,-short)

test-full: ## run the tests with all their seeds, crash points and stores, and those of the tools
	@echo '▸ Compiling and running the full tests, which takes five to ten minutes on two cores.'
	@scripts/ready.sh . "$(MEMDIR)"
	@$(call TESTS,-timeout 30m)

check: lint types lint-modules generate-check test-full ## run lint, types, generate-check and test-full; do this before each commit

lint: ## run gofmt, shellcheck, vet and staticcheck
	$(LAZYGC) scripts/lint.sh

generate: deploy/helm/alerts.yaml ## generate code: catalog, protobuf, the console's verifier and the chart's alerts
	$(GO) generate ./...
	$(GO) run ./scripts/verifier
	scripts/generate.sh

##@ The other checks of .ci/run
.PHONY: types js-check lint-modules generate-check api-check test-rest smoke race

types: js-check ## check the types of Python, of JavaScript, and of Go for Windows and macOS (needs mypy)
	@scripts/require.sh mypy
	mypy --strict --python-version 3.9 --cache-dir /dev/null scripts/*.py
	cd python && mypy --strict --python-version 3.9 --cache-dir /dev/null exonode tests hatch_build.py
	mypy --strict --ignore-missing-imports --cache-dir /dev/null test/openapi/*.py test/mcp/*.py
	$(LAZYGC) $(GO) run ./scripts/platforms windows/amd64 darwin/arm64

js-check: test/js/node_modules ## check the format and types of the console, the JavaScript package and examples/documents, and run the console's unit tests (needs tsc and npm)
	@scripts/require.sh tsc
	tsc -p node/server/console
	node --test node/server/console/unit/*.test.js
	node js/prepare.js
	test/js/node_modules/.bin/biome ci --error-on-warnings
	test/js/node_modules/.bin/tsc -p test/js

test/js/node_modules: test/js/package-lock.json
	@scripts/require.sh npm
	npm ci --prefix test/js --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier
	@touch $@

lint-modules: ## run vet and staticcheck in the nested modules
	$(LAZYGC) scripts/lint.sh --modules

generate-check: ## fail if generated code is out of date
	scripts/generate.sh --check
	$(GO) generate ./...
	git diff --exit-code -- '*_gen.go'
	$(GO) run ./scripts/verifier -check

api-check: ## fail if the Go API has changed incompatibly (see CONTRIBUTING.md)
	$(LAZYGC) scripts/api-check.sh

test-rest: ## run test-full, except for the packages that make test runs in full
	@$(call TESTS,-timeout 30m)

smoke: build ## run a few of the tests with processes, and of those in the browser (needs Chromium)
	$(INMEM) scripts/tests.sh smoke -parallel 2 $(ARGS)

# With several threads, the race detector itself can crash in a synctest bubble: timers that are already due share
# its state (golang/go#78156). Hence -cpu 1. It still finds races, since it checks ordering, not overlap in time.
race: ## run the race detector on the short tests of the node and the client; it does not cover the commands and their processes
	$(INMEM) CGO_ENABLED=1 $(GOTEST) -race -cpu 1 -short -timeout 40m -p 4 $$(scripts/packages.sh race)

##@ Seeded faults
SIMS := sim-busy sim-disks sim-copies sim-clusters sim-archive sim-names sim-standby sim-operations
.PHONY: sim sim-gate $(SIMS) sim-planted overlay chaos years damage properties fuzz

# Each seed runs in a process of its own, with the overlay for replay. CONTRIBUTING.md explains REPLAY, RUNS and BUG.
SIM = REPLAY=$(REPLAY) TMPDIR=$(MEMDIR) scripts/sim.sh $(1) -seeds=$(SEEDS) -runs=$(RUNS) -bug=$(BUG) $(ARGS)

sim: ## simulate clusters with seeded faults (SEEDS=1-100 LENGTH=2m PACE=2s THINK=500ms FAULTS=pause,crash)
	@$(call SIM,TestSim) -length=$(LENGTH) -pace=$(PACE) -think=$(THINK) -faults=$(FAULTS)

sim-gate: ## run the seeds of .ci/run, and check that they still reach what they were chosen for
	@$(call SIM,TestGate) -gate

sim-busy: ## simulate batches in several workspaces, with a standby, and many crashed and isolated leaders (SEEDS=1-100)
	@$(call SIM,TestBusy)

sim-disks: ## simulate lost disks beside other faults, and check that the cluster replaces them (SEEDS=1-100)
	@$(call SIM,TestLostDisks)

sim-copies: ## simulate clones and rollbacks of single nodes, with partitions (SEEDS=1-100)
	@$(call SIM,TestCopies)

sim-clusters: ## simulate clones and rollbacks of whole clusters, and old processes that wake (SEEDS=1-100)
	@$(call SIM,TestCopiesOfClusters)

sim-archive: ## simulate clones, rollbacks, and an emptied or damaged archive (SEEDS=1-100)
	@$(call SIM,TestMistakes)

sim-names: ## simulate faults with erasable actors and subjects, beside erasures and expiry (SEEDS=1-100)
	@$(call SIM,TestNames)

sim-standby: ## simulate three voters and a distant standby: first its absence alone, then faults of all kinds (SEEDS=1-100)
	@$(call SIM,TestStandby)

sim-operations: ## simulate rotations and a promotion under a policy that protects everything, with elections between all steps (SEEDS=1-100)
	@$(call SIM,TestOperations)

sim-planted: ## check that the simulation finds planted bugs, and repeats each failure (BUGS='fork stall')
	@REPLAY=$(REPLAY) TMPDIR=$(MEMDIR) scripts/sim.sh TestPlanted -bugs='$(BUGS)'

overlay: ## write bin/planted/overlay.json, with which go build -overlay plants the bugs of test/planted
	mkdir -p bin/planted && $(GOTEST) -count=1 -run TestOverlay ./test/planted -args -overlay=$(CURDIR)/bin/planted

chaos: build ## run a scenario of the chaos lab (SCENARIO=ci SEED=0, which picks one)
	$(BIN) chaos run $(SCENARIO) --seed $(SEED) $(ARGS)

years: SEEDS = 1-3
years: STORIES = Attentive Negligent Removals
years: ## run a production cluster through ten years, with an operator who follows the status and one who ignores it (SEEDS=1-3 STORIES=Attentive ARGS=-advice)
	TMPDIR=$(MEMDIR) GOGC=200 scripts/years.sh $(SEEDS) '$(STORIES)' $(ARGS)

damage: SEED = 1
damage: ## damage the files of nodes in seeded trials (TRIALS=100 SEED=1)
	cd test/damage && $(INMEM) $(GOTEST) -count=1 -timeout 0 -args -trials=$(TRIALS) -seed=$(SEED) $(ARGS)

properties: ## run property tests with random inputs (CHECKS=1000 SEED=0, which picks one); make test-full has fixed ones
	$(INMEM) scripts/properties.sh $(CHECKS) $(SEED)

fuzz: ## run every fuzz target for a moment (FUZZTIME=3s FUZZ="chain gates")
	scripts/fuzz.sh $(FUZZTIME) $(FUZZ)

##@ Measurements
.PHONY: bench guard-bench siem-bench bench-peers bench-against bench-distant bench-long sizing pgo

bench: build ## measure throughput and latency of three node processes, verification, and the limits of the machine
	$(BIN) bench $(ARGS)
	$(GO) test -run '^$$' -bench Verify ./chain

guard-bench: build ## measure what exoguard's hooks add to a permitted call, in turns with curl
	scripts/tests.sh guard-cost -v -binary="$(CURDIR)/$(BIN)" -hook-calls=300

siem-bench: ## measure one SIEM destination's rate, and what 500 destinations cost the writers (ARGS=-siem-writers=16)
	cd test/integrations && $(GOTEST) -run '^$$' -bench SIEM -benchtime 1x . -args $(ARGS)

bench-peers: build $(AGAINST:%=bin/peers/%) bin/peers/etcd bin/peers/nats-server ## measure writes beside PostgreSQL, NATS and etcd, then questions beside PostgreSQL, and print Markdown (ARGS="-parts writes"; AGAINST=HASH adds a commit)
	$(GO) build -C test/peers -o $(CURDIR)/bin/peers/peers .
	@bin/peers/peers -exonode $(BIN) $(AGAINST:%=-against bin/peers/%) -etcd bin/peers/etcd -nats bin/peers/nats-server \
		-s3-tools "$$(scripts/s3.sh)" $(ARGS)

# Each round is one segment, so that both builds compress as much as they write.
bench-against: build $(AGAINST:%=bin/peers/%) ## compare writes, memory and disk with the commit AGAINST=HASH in twelve rounds, and print Markdown (ARGS="-rows stream -rounds 3")
	$(GO) build -C test/peers -o $(CURDIR)/bin/peers/peers .
	@bin/peers/peers -exonode $(BIN) -against bin/peers/$(or $(AGAINST),$(error name a commit with AGAINST=HASH)) -parts writes -systems '' \
		-rows 1024,stream,batch,mixed-256,256,64,1 -rounds 12 -round-events 65536 -duration 6s $(ARGS)

bench-distant: build ## measure searches, verify, backup and a new node with 100 ms per request to the archive, and print Markdown (needs micromamba)
	$(GO) build -C test/peers -o $(CURDIR)/bin/peers/peers .
	@bin/peers/peers -exonode $(BIN) -parts distant -s3-tools "$$(scripts/s3.sh)" $(ARGS)

bench-long: build ## measure one node at 10 and 100 million events, resumably (ARGS="-keep DIR"; takes hours)
	$(GO) build -C test/peers -o $(CURDIR)/bin/peers/peers .
	@bin/peers/peers -exonode $(BIN) -parts long $(ARGS)

# The other commit is built with its own profile, as its release was.
$(AGAINST:%=bin/peers/%):
	dir=$$(mktemp -d) && trap "rm -rf $$dir" EXIT && set -o pipefail && git archive $(AGAINST) | tar -xC $$dir && \
		profile=$$(find $$dir/cmd/exonode -maxdepth 1 -name '*.pgo') && \
		$(GO) build -C $$dir -pgo=$${profile:-off} -o $(CURDIR)/$@ ./cmd/exonode

bin/peers/etcd: test/peers/servers/go.mod
	$(GO) build -C $(<D) -o $(CURDIR)/$@ go.etcd.io/etcd/server/v3

bin/peers/nats-server: test/peers/servers/go.mod
	$(GO) build -C $(<D) -o $(CURDIR)/$@ github.com/nats-io/nats-server/v2

sizing: build ## measure throughput, memory, disk, snapshots, restarts and catch-up while a chain grows (EVENTS=10000000; Linux)
	$(BIN) bench --grow $(EVENTS) $(ARGS)

pgo: build ## write cmd/exonode/release.pgo from the benchmark; releases are optimised for it
	rm -rf bin/profiles
	$(BIN) bench --only to=leader/gate=yes,batch,mixed --profile bin/profiles $(ARGS)
	$(GO) run ./scripts/pgo bin/profiles/*_leader-*.cpu bin/profiles/*_follower-*.cpu bin/profiles/client-go*_clients.cpu >bin/release.pgo
	mv bin/release.pgo cmd/exonode

##@ Releases
.PHONY: release manifest deploy/helm/alerts.yaml next

release: GOFLAGS := $(OWN_GOFLAGS)
release: ## write archives, packages, images, SBOMs and checksums of this checkout (PLATFORMS="linux/amd64 darwin/arm64" DIST=dist)
	$(GO) run -C scripts/release . -root $(CURDIR) -out $(DIST) -version $(or $(VERSION),$(UNTAGGED)) \
		-commit $(or $(COMMIT),$(error make release needs a git checkout)) -time $$(git log -1 --format=%ct) $(PLATFORMS)

manifest: deploy/helm/alerts.yaml ## generate deploy/kubernetes.yaml from the Helm chart (needs micromamba)
	dir=$$(scripts/kubernetes.sh) && PATH="$$dir:$$PATH" scripts/manifest.sh >bin/kubernetes.yaml
	mv bin/kubernetes.yaml deploy

deploy/helm/alerts.yaml:
	echo '# Generated from deploy/monitoring/alerts.yaml by `make generate`. Do not edit.' | cat - deploy/monitoring/alerts.yaml >$@

next: ## build bin/exonode-next, which supports one more rules version, for tests of rolling upgrades
	$(GO) run ./test/kit/next bin/exonode-next

# Tests share the build of the previous release. With its profile, it would compile all libraries again.
bin/released/%:
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && set -o pipefail && git archive $* | tar -xC "$$dir" && \
		$(GO) build -C "$$dir" -pgo=off -ldflags='-s -w' -o "$(CURDIR)/$@" ./cmd/exonode

##@ Other targets
.PHONY: web pictures compliance env clean help

web: ## build the verifier for browsers and Node.js in bin/web
	GO=$(GO) scripts/web.sh $(CURDIR)/bin/web
	@printf 'verify.wasm: %d bytes, %d with gzip\n' $$(wc -c <bin/web/verify.wasm) $$(gzip -9c bin/web/verify.wasm | wc -c)

pictures: build ## draw docs/img again, from real clusters and docs/BENCHMARKS.md (needs Chromium, npm, pngquant and the font Inter; ARGS=peers.svg)
	$(INMEM) test/console/pictures.sh $(BIN) $(ARGS)

compliance: ## write docs/audit/COMPLIANCE.md and its results from a new run of examples/kernel; .ci/nightly example fails if they are out of date
	cd examples/kernel && $(GOTEST) -count=1 -v -run TestCompliance . -update

env: ## print the settings with which go commands outside make reuse its compiled packages: eval "$(make -s env)"
	@printf 'export %s=%q\n' GOFLAGS "$$GOFLAGS" OWN_GOFLAGS "$$OWN_GOFLAGS" CGO_ENABLED "$$CGO_ENABLED" MEMDIR "$(MEMDIR)"

clean: ## remove bin/
	rm -rf bin

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / {printf "%s%s\n", n++ ? "\n" : "", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
