# The build of Exonode. It needs Go, git, make and bash. `make help` lists all targets, and CONTRIBUTING.md
# explains the levels of checks.

SHELL := $(or $(shell command -v bash 2>/dev/null),$(error bash is not installed, or not in PATH))
GO ?= go
BIN := bin/exonode
REPO ?= .
ARGS ?=
BENCH ?= .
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
CRASHES ?= 20
KILLS ?= 100
TRIALS ?= 100
CHECKS ?= 1000
SEED ?= 0
SCENARIO ?= ci
PLANTED ?= all
MUST ?= node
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

# These tests of test/e2e limit pauses or rates, so make e2e leaves them to make e2e-limits.
E2E_LIMITS := TestChaosExample|TestChaosAgainst|TestChaosAgainstPrincipals|TestChaosRunAhead|TestChaosRunVerdicts|TestChaosTest|TestChaosTestFindsBugs|TestChaosUp
# These repeat another test with the second Raft store or under load, so make e2e leaves them to make e2e-repeats.
E2E_REPEATS := TestKillLeaderBoltDB|TestRedactBoltDB|TestRotationsUnderLoad

# make smoke runs these tests of test/e2e and test/console, and these scripts of cmd/exonode/testdata/e2e.
E2E_SMOKE := TestKillLeader|TestPauseLeader|TestFinal|TestMembers|TestRedactWAL|TestClonedNode|TestForkedFollower|TestInjectorOff
CONSOLE_SMOKE := TestSignIn|TestEvents|TestTampering|TestInbox
SCRIPTS_SMOKE := serve|verify

# With several threads, the race detector itself can crash in a synctest bubble: timers that are already due share
# its state (golang/go#78156). Hence -cpu 1. It still finds races, since it checks ordering, not overlap in time.
RACE = CGO_ENABLED=1 $(GOTEST) -race -cpu 1

# These tests repeat the same steps many times, which takes minutes with the race detector, even in their short form. So
# make race leaves them to make race-long.
RACE_LONG := AppendDecided|ArchiveCrash|Compress|Crash.*|Damaged(Database|State)|Do|FilterKnowsAllKeys|FlipAnywhere|HealsAnyDamage
RACE_LONG := $(RACE_LONG)|LargeStateInSnapshot|MigrationCrashes|OpenFindsDisagreement|OtherFilesAreNamed|ProposerResumes
RACE_LONG := $(RACE_LONG)|ReportsReplay|ScanTimes|ScrubFindsDamagedDatabase|SearchIndex|StoreConforms|VerdictsAfterAModel
RACE_LONG := $(RACE_LONG)|WaitingSlotsSurviveCrashes|QuestionsSpareTheArchive|SearchIndexIsChecked

# Checks run in the order in which they are listed, and Go already uses all cores.
.NOTPARALLEL:

.PHONY: all
all: build

##@ Every day
.PHONY: build demo test test-full test-rest check lint generate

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

FULL_TESTS = $(call TESTS,-timeout 30m -skip '^(TestScriptsE2E|TestThirteenMonths|TestEveryCommandPassesAStrictProxy|TestTrap)$$')

test-full: ## run the tests with all their seeds, crash points and stores, and those of the tools
	@echo '▸ Compiling and running the full tests, which takes five to ten minutes on two cores.'
	@scripts/ready.sh . "$(MEMDIR)"
	@$(FULL_TESTS)

test-rest: ## run test-full, except for the packages that make test runs in full
	@$(FULL_TESTS)

check: lint types lint-modules generate-check test-full ## run lint, types, generate-check and test-full; do this before each commit

lint: ## run gofmt, shellcheck, vet and staticcheck
	$(LAZYGC) scripts/lint.sh

generate: deploy/helm/alerts.yaml ## generate code: catalog, protobuf, the console's verifier and the chart's alerts
	$(GO) generate ./...
	$(GO) run ./scripts/verifier
	scripts/generate.sh

##@ Checks of the source
.PHONY: types python-types console-types js-check platforms lint-modules generate-check api-check wasm audit

types: python-types console-types js-check platforms ## check the types of Python, of JavaScript, and of Go for other platforms

python-types: ## check the types of the Python verifier, client and tests (needs mypy)
	@scripts/require.sh mypy
	mypy --strict --python-version 3.9 --cache-dir /dev/null scripts/*.py
	cd python && mypy --strict --python-version 3.9 --cache-dir /dev/null exonode tests hatch_build.py
	mypy --strict --ignore-missing-imports --cache-dir /dev/null test/openapi/*.py test/mcp/*.py

console-types: ## check the types of the web console's JavaScript (needs tsc)
	@scripts/require.sh tsc
	tsc -p node/server/console

js-check: test/js/node_modules ## check the format of the console, lint the JavaScript package, and check its types and those of examples/documents (installs the tools with npm)
	node js/prepare.js
	test/js/node_modules/.bin/biome ci --error-on-warnings
	test/js/node_modules/.bin/tsc -p test/js

test/js/node_modules: test/js/package-lock.json
	@scripts/require.sh npm
	npm ci --prefix test/js --include=dev --ignore-scripts --no-audit --no-fund --no-update-notifier
	@touch $@

platforms: ## check that the program type-checks for Windows and macOS, which takes seconds instead of a build's minutes
	$(LAZYGC) $(GO) run ./scripts/platforms windows/amd64 darwin/arm64

lint-modules: ## run vet and staticcheck in the nested modules
	$(LAZYGC) scripts/lint.sh --modules

generate-check: ## fail if generated code is out of date
	scripts/generate.sh --check
	$(GO) generate ./...
	git diff --exit-code -- '*_gen.go'
	$(GO) run ./scripts/verifier -check

api-check: ## fail if the Go API has changed incompatibly (see CONTRIBUTING.md)
	$(LAZYGC) scripts/api-check.sh

wasm: ## check that the verification packages compile to WebAssembly
	GOOS=js GOARCH=wasm $(GO) build -o /dev/null ./chain/... ./gates/... ./catalog/...
	GOOS=wasip1 GOARCH=wasm $(GO) build -o /dev/null ./chain/... ./gates/... ./catalog/...

audit: build ## list changes of state in Exonode that can succeed without a record; test the analysis, and the audit of a test run
	$(BIN) audit code
	EXONODE_FOREIGN=1 $(GOTEST) ./cmd/exonode/audit/gocode ./test/gaps
	EXONODE_LONG=1 $(GOTEST) -count=1 -timeout 20m -run TestAuditRun ./cmd/exonode

##@ More tests
.PHONY: race race-build race-long frozen smoke e2e advice years e2e-limits e2e-repeats e2e-kills e2e-long manual-test proxy-test console-test pictures signin chaostest example properties fuzz

race: ## run the race detector on the short tests of the node and the client; it does not cover the commands and their processes
	$(INMEM) $(RACE) -short -timeout 40m -p 4 -skip '^Test($(RACE_LONG))$$' $$(scripts/packages.sh race)

race-build: ## compile what make race needs
	scripts/packages.sh race | CGO_ENABLED=1 xargs $(GO) list -race -test -export >/dev/null

# The slowest packages start first, since each uses only one core. The tests of test/proxy need a build tag, and real proxies.
race-long: ## run the race detector on the full tests of all packages that start goroutines, except the simulator's longest
	$(INMEM) $(RACE) -timeout 90m -skip '^Test(Bugs|LostDisks|Trap)$$' ./test/sim ./node ./node/ledger \
		$$(scripts/packages.sh race-long | grep -vx ./test/proxy)
	$(INMEM) $(RACE) -short ./cmd/exonode/audit/gocode

frozen: RUNS = 20
frozen: ## run the tests of node and its parts RUNS=20 times, while their process is frozen half of the time (ARGS=-test.short)
	$(INMEM) $(LAZYGC) $(GOTEST) -exec "$(CURDIR)/scripts/freeze.sh" -count=$(RUNS) -timeout 3h \
		./node ./node/access/... ./node/cluster/... ./node/erasure/... ./node/journal ./node/reads -args $(ARGS)

smoke: build ## run a few of the tests with processes, and of those in the browser (needs Chromium)
	$(INMEM) $(GOTEST) -count=1 -run 'TestScriptsE2E/^($(SCRIPTS_SMOKE))$$' ./cmd/exonode
	$(INMEM) $(GOTEST) -count=1 -parallel 2 -run '^($(E2E_SMOKE))$$' ./test/e2e
	cd test/console && $(INMEM) $(GOTEST) -count=1 -run '^($(CONSOLE_SMOKE))$$' .

e2e: build next ## run the long scripts, and test clusters of processes that are killed, paused and damaged
	$(INMEM) $(GOTEST) -count=1 -run 'TestScriptsE2E|TestThirteenMonths|TestEveryCommandPassesAStrictProxy' -skip 'TestScriptsE2E/^interrupted$$' ./cmd/exonode
	$(INMEM) $(GOTEST) -count=1 -timeout 20m -skip '^($(E2E_LIMITS)|$(E2E_REPEATS)|TestAdvice.*)$$' ./test/e2e -args -binary="$(CURDIR)/$(BIN)"

advice: build ## cause each problem that exonode status reports, and follow its advice (ARGS="-run TestAdviceNodeDown")
	$(INMEM) $(GOTEST) -count=1 -timeout 40m -run '^TestAdvice' $(ARGS) ./test/e2e -args -binary="$(CURDIR)/$(BIN)"

years: SEEDS = 1-3
years: STORIES = Attentive Negligent Removals
years: ## run a production cluster through ten years, with an operator who follows the status and one who ignores it (SEEDS=1-3 STORIES=Attentive ARGS=-advice)
	TMPDIR=$(MEMDIR) GOGC=200 scripts/years.sh $(SEEDS) '$(STORIES)' $(ARGS)

e2e-limits: ## run the process tests that limit pauses and rates; a busy machine can fail them
	$(INMEM) $(GOTEST) -count=1 -timeout 20m -run '^($(E2E_LIMITS))$$' ./test/e2e

e2e-repeats: ## repeat some process tests with the second Raft store, or under load
	$(INMEM) $(GOTEST) -count=1 -timeout 20m -run '^($(E2E_REPEATS))$$' ./test/e2e

e2e-kills: ## kill each command that writes files at each of its steps, and run it again
	$(INMEM) $(GOTEST) -count=1 -run 'TestScriptsE2E/^interrupted$$' ./cmd/exonode

.PHONY: e2e-million e2e-slow-disk e2e-upgrades
E2E_LONG = EXONODE_LONG=1 $(GOTEST) -count=1 -timeout 40m -v -run $(1) ./test/e2e -args -binary="$(CURDIR)/$(BIN)"
# The first release can't upgrade node by node.
RELEASED := $(shell scripts/releases.sh | tail -n +2)

e2e-long: e2e-million e2e-slow-disk e2e-upgrades ## run the next three targets

e2e-million: build ## test snapshots, restarts and erasures with a million entries
	$(call E2E_LONG,Million)

e2e-slow-disk: build ## slow the leader's disk down under load; a busy machine can fail it
	$(call E2E_LONG,SlowLeaderDisk)

e2e-upgrades: build $(RELEASED:%=bin/released/%) ## upgrade clusters of earlier releases node by node, under load (needs Python and Node.js)
	$(call E2E_LONG,UpgradeFromRelease)

# Tests share these builds of earlier releases. With its profile, a release would compile all libraries again.
bin/released/%:
	dir=$$(mktemp -d) && trap 'rm -rf "$$dir"' EXIT && set -o pipefail && git archive $* | tar -xC "$$dir" && \
		$(GO) build -C "$$dir" -pgo=off -ldflags='-s -w' -o "$(CURDIR)/$@" ./cmd/exonode

manual-test: build ## run the commands of the README, the tutorial and the guides as written (needs root, iproute2, procps, curl, openssl, python3 and npm; ARGS="-run /START")
	$(INMEM) $(GOTEST) -count=1 -timeout 20m $(ARGS) ./test/manual -args -binary="$(CURDIR)/$(BIN)"

proxy-test: build ## run the commands through real proxies, also as docs/run/PROXIES.md configures them (needs nginx, haproxy, caddy, openssl, and traefik or micromamba)
	export PATH="$$PATH:$$(scripts/traefik.sh)"; \
	$(INMEM) $(GOTEST) -tags proxy -count=1 -timeout 20m $(ARGS) ./test/proxy -args -binary="$(CURDIR)/$(BIN)"

console-test: build test/js/node_modules ## drive the web console and examples/documents in Chromium against real clusters, with axe-core (ARGS="-shots=DIR" saves screenshots)
	cd test/console && $(INMEM) $(GOTEST) -count=1 -timeout 60m . -args -binary="$(CURDIR)/$(BIN)" -axe=../js/node_modules/axe-core/axe.min.js $(ARGS)

pictures: build ## draw docs/img again, from real clusters and docs/BENCHMARKS.md (needs Chromium, npm, pngquant and the font Inter; ARGS=peers.svg)
	$(INMEM) test/console/pictures.sh $(BIN) $(ARGS)

signin: build ## test exonode login with three nodes and ZITADEL's OpenID provider
	cd test/signin && $(INMEM) $(GOTEST) -count=1 . -args -binary="$(CURDIR)/$(BIN)"

chaostest: ## test the lab's package for go test from a module of its own
	cd test/chaostest && $(GO) vet . && $(INMEM) $(GOTEST) -count=1 .

example: ## test examples/kernel: its scripted day on three nodes, with killed leaders
	cd examples/kernel && $(GO) vet . && $(GOTEST) -count=1 .

properties: ## run property tests with random inputs (CHECKS=1000 SEED=0, which picks one); make test-full has fixed ones
	$(INMEM) scripts/properties.sh $(CHECKS) $(SEED)

fuzz: ## run every fuzz target for a moment (FUZZTIME=3s FUZZ="chain gates")
	scripts/fuzz.sh $(FUZZTIME) $(FUZZ)

##@ Faults
.PHONY: sim sim-gate sim-busy sim-disks sim-copies sim-clusters sim-archive sim-names sim-standby sim-operations sim-replay traps chaos chaos-busy crash damage netns lab-nftables bridges-kill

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

# The loop ends with its parent, however that ends.
sim-replay: SIMS = sim sim-busy sim-disks sim-copies sim-clusters sim-archive sim-names sim-standby
sim-replay: ## run SEEDS=1-100 of each simulation twice beside a busy loop, and compare their timelines (SIMS=sim-names)
	@$(call SIM,TestTimersReplay)
	while kill -0 $$$$ 2>/dev/null; do :; done & \
	$(MAKE) -k $(SIMS) RUNS=2 LENGTH=5s PACE=1s; exit $$?

traps: ## reproduce known problems of our dependencies, with and without our fixes
	cd test/sim && TMPDIR=$(MEMDIR) $(GOTEST) -count=1 -timeout 20m -run TestTrap -v . -args -before

chaos: build ## run a scenario of the chaos lab (SCENARIO=ci SEED=0, which picks one)
	$(BIN) chaos run $(SCENARIO) --seed $(SEED) $(ARGS)

chaos-busy: build ## play 20 runs beside four busy loops, and check that no measurement contradicts a fault
	$(INMEM) $(call E2E_LONG,TestChaosBesideBusyLoops) -test.parallel=2

crash: ## simulate power failures below raft's stores, with CRASHES=20 seeds (needs strace), and in the migration of a long ledger
	$(GOTEST) -count=1 -timeout 60m ./test/crash -args -must -seeds=$(CRASHES)
	EXONODE_LONG=1 $(GOTEST) -count=1 -run TestMigrationResumes ./node/ledger

damage: SEED = 1
damage: ## damage the files of nodes in seeded trials (TRIALS=100 SEED=1)
	cd test/damage && $(INMEM) $(GOTEST) -count=1 -timeout 0 -args -trials=$(TRIALS) -seed=$(SEED) $(ARGS)

netns: ## test hosts in network namespaces with real multicast (needs root, iproute2, iptables and avahi-daemon; ARGS="-run NAME")
	$(GOTEST) -tags netns -count=1 -timeout 40m -skip '^TestLabAgainstNftables$$' $(ARGS) ./test/netns

lab-nftables: ## play the same link faults in the chaos lab and in network namespaces (needs root, iproute2, iptables and nftables; ARGS="-run Nftables/slow")
	$(INMEM) $(GOTEST) -tags netns -count=1 -timeout 30m -v -run '^TestLabAgainstNftables$$' ./test/netns $(ARGS)

bridges-kill: ## kill slogbridge and the relay KILLS=100 times, and the leader as well
	$(INMEM) $(GOTEST) -count=1 -timeout 60m -v -skip TestTakeover ./test/bridges -args -kills=$(KILLS)

##@ Planted bugs
.PHONY: planted sim-planted gaps overlay

planted: ## check that the chaos lab finds bugs planted in the binary (PLANTED=watch_gap,watch_twice)
	$(GOTEST) -count=1 -timeout 30m -parallel 5 -v ./test/planted -args -bugs=$(PLANTED)

sim-planted: ## check that the simulation finds planted bugs, and repeats each failure (BUGS='fork stall'; make planted has the others)
	@REPLAY=$(REPLAY) TMPDIR=$(MEMDIR) scripts/sim.sh TestPlanted -bugs='$(BUGS)'

gaps: SEEDS = 1-20
gaps: build ## plant 66 gaps in copies of examples/kernel for each of SEEDS=1-20, and check that exonode audit finds them
	$(INMEM) PATH=$(CURDIR)/bin:$$PATH $(GOTEST) -count=1 -timeout 0 -parallel 6 -run TestAudit ./test/gaps -args -seeds=$(SEEDS)

overlay: ## write bin/planted/overlay.json, with which go build -overlay plants the bugs of test/planted
	mkdir -p bin/planted && $(GOTEST) -count=1 -run TestOverlay ./test/planted -args -overlay=$(CURDIR)/bin/planted

##@ Other languages and programs
.PHONY: keycloak verify-python python-test python-outbox-test js-test web-test alerts-test openapi-test java-test agents-test mcp-test interop bridges takeovers s3-test integrations

keycloak: build ## test exonode login with Keycloak in its default and strict settings, and its renewals (needs Maven, Java, Node.js and Python)
	test/signin/keycloak.sh -binary="$(CURDIR)/$(BIN)"

verify-python: build ## test scripts/verify.py, which follows docs/FORMAT.md, also with the data of a demo cluster
	$(GOTEST) -count=1 -timeout 30m ./test/python -args -must
	@$(GO) run ./scripts/demo --binary $(BIN) --repo $(REPO) --exit --python scripts/verify.py

python-test: build ## test the Python client under faults, and its recipes with their frameworks (needs root; installs them with pip)
	GO=$(GO) test/python/client.sh

PYTHON_PARTS ?= outbox drivers resend javascript guide trials
python-outbox-test: build ## test Python's outbox with its drivers, through lost sites, and its guide (needs PostgreSQL and npm; PYTHON_PARTS=resend)
	GO=$(GO) test/python/outbox.sh $(BIN) $(PYTHON_PARTS)

JS_PARTS ?= client transport silence outbox resend customers proofs browser stale lab guide
js-test: build ## test the packed JavaScript package, also under faults, and its guide (needs npm, openssl, PostgreSQL and Chromium; JS_PARTS=client)
	test/js/run.sh $(BIN) $(JS_PARTS)

web-test: ## test the JavaScript verifier in Node.js, and in a browser with MUST=node,chromium
	$(GOTEST) -count=1 ./test/web -args -must=$(MUST)
	$(GOTEST) -count=1 -run TestJavaScript ./test/e2e -args -must

alerts-test: build ## test the alert rules with promtool, and with a Prometheus server that scrapes real clusters
	@scripts/require.sh promtool
	@scripts/require.sh prometheus
	$(call E2E_LONG,'^TestProm(tool|etheus)')

openapi-test: SEED = 1
openapi-test: build ## compare two nodes with their OpenAPI file, using schemathesis (SEED=1; installs it with pip)
	test/openapi/run.sh $(BIN) $(SEED) $(ARGS)

java-test: build ## run the guide for Java with the real openapi-generator (needs Maven and a JDK)
	test/openapi/java.sh $(BIN)

agents-test: build ## run Claude Code, Codex and Gemini CLI with exoguard and a scripted model (needs root and Chromium; installs them with npm)
	test/agents/run.sh -binary="$(CURDIR)/$(BIN)" $(ARGS)

mcp-test: build ## test exoguard mcp with the official MCP clients and reference servers (installs them with npm and pip)
	test/mcp/run.sh $(dir $(BIN)) $(ARGS)

interop: ## test with other tools for transparency logs: x/mod, formats, tessera, torchwood, transparency-dev/witness
	cd test/interop && $(GO) vet . && $(GOTEST) -count=1 .

takeovers: TRIALS = 10
takeovers: build test/js/node_modules ## destroy a site under each durable sender, TRIALS=10 times with a standby and with a backup (needs PostgreSQL and Node.js)
	$(INMEM) $(GOTEST) -count=1 -timeout 60m -v -run TestTakeover ./test/bridges -args -trials=$(TRIALS)
	cd test/sqlbox && $(INMEM) $(GOTEST) -count=1 -timeout 60m -v -run TestTakeover . -args -trials=$(TRIALS)

bridges: bridges-kill ## run bridges-kill, and kill sqlbox with SQLite and PostgreSQL (needs Debian's package postgresql)
	cd test/sqlbox && $(GO) vet . && $(INMEM) $(GOTEST) -count=1 -timeout 60m -v -skip TestTakeover . -args -kills=$(KILLS)

S3_SERVERS ?= minio seaweedfs
s3-test: build ## test buckets, the archive, backups and forwarding with each of S3_SERVERS, and query the history with DuckDB (needs micromamba)
	tools=$$(scripts/s3.sh) && failed= && for server in $(S3_SERVERS); do echo "== $$server"; \
		EXONODE_S3_SERVER=$$server EXONODE_S3_TOOLS=$$tools EXONODE_BINARY=$(CURDIR)/$(BIN) \
		$(GOTEST) -count=1 -timeout 30m $(ARGS) ./test/s3 ./node/forward ./cmd/exonode/internal/preflight || failed=1; \
	done && test -z "$$failed"

integrations: ## run the recipes of docs/connect with real programs, and kill the importer and the forwarder KILLS=100 times (installs them on Debian)
	test/integrations/install.sh
	$(GO) vet -C test/integrations/otelcol -trimpath .
	test/integrations/forward_install.sh
	cd test/integrations && $(GO) vet . && $(INMEM) $(GOTEST) -count=1 -timeout 60m -v . -args -kills=$(KILLS)

##@ Measurements
.PHONY: bench guard-bench siem-bench bench-smoke bench-peers bench-against bench-distant bench-long sizing pgo

bench: build ## measure throughput and latency of three node processes, verification, and the limits of the machine
	$(BIN) bench $(ARGS)
	$(GO) test -run '^$$' -bench Verify ./chain

guard-bench: build ## measure what exoguard's hooks add to a permitted call, in turns with curl
	cd test/console && $(GOTEST) -count=1 -v -run TestHookCost . -args -binary="$(CURDIR)/$(BIN)" -hook-calls=300

siem-bench: ## measure one SIEM destination's rate, and what 500 destinations cost the writers (ARGS=-siem-writers=16)
	cd test/integrations && $(GOTEST) -run '^$$' -bench SIEM -benchtime 1x . -args $(ARGS)

# go test would run the benchmarks of one package at a time, and most use one core.
bench-smoke: ## run each Go benchmark once, to check that it still works, and test test/peers
	set -o pipefail && scripts/packages.sh benchmarks | xargs -n 1 -P 2 $(GOTEST) -run '^$$' -bench . -benchtime 1x
	cd test/peers && $(GOTEST) -count=1 .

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
.PHONY: release arm64-test package-test deploy-test kubernetes-test manifest deploy/helm/alerts.yaml next

release: GOFLAGS := $(OWN_GOFLAGS)
release: ## write archives, packages, images, SBOMs and checksums of this checkout (PLATFORMS="linux/amd64 darwin/arm64" DIST=dist)
	$(GO) run -C scripts/release . -root $(CURDIR) -out $(DIST) -version $(or $(VERSION),$(UNTAGGED)) \
		-commit $(or $(COMMIT),$(error make release needs a git checkout)) -time $$(git log -1 --format=%ct) $(PLATFORMS)

ARM64 := GOOS=linux GOARCH=arm64
arm64-test: build ## test the hashes and formats for arm64, and a cluster of both architectures (needs qemu-aarch64)
	$(ARM64) $(GOTEST) -short -count=1 -timeout 30m -exec qemu-aarch64 \
		./internal/crypto/blake3lanes ./internal/crypto/eddsa ./internal/statecodec ./chain/tally ./chain/... ./node/ledger/segments
	$(ARM64) $(GO) build -ldflags='-s -w' -o bin/exonode-arm64 ./cmd/exonode
	$(GOTEST) -count=1 -v -run TestMixedArchitectures ./test/e2e -args -binary="$(CURDIR)/$(BIN)" -arm64="$(CURDIR)/bin/exonode-arm64"

package-test: ## check that the release in DIST is reproducible, and install its packages in clean roots (needs root, mmdebstrap and rpm)
	test/deploy/packages.sh $(abspath $(DIST))

deploy-test: next ## run the release in DIST with deploy/compose.yaml through failures, upgrades and a restore; without Docker, in network namespaces (ARGS=-hosts=netns)
	$(GOTEST) -tags deploy -count=1 -timeout 20m -v -run TestScenario ./test/deploy -args -dist=$(abspath $(DIST)) -next=$(CURDIR)/bin/exonode-next $(ARGS)

kubernetes-test: build ## install the Helm chart and deploy/kubernetes.yaml on a real API server, and roll them out under load (needs root and micromamba)
	dir=$$(scripts/kubernetes.sh) && $(GOTEST) -tags deploy -count=1 -timeout 20m -v -run 'TestChart|TestHelm|TestKubernetes' ./test/deploy -args -kubernetes=$$dir -binary="$(CURDIR)/$(BIN)" $(ARGS)

manifest: deploy/helm/alerts.yaml ## generate deploy/kubernetes.yaml from the Helm chart (needs micromamba)
	dir=$$(scripts/kubernetes.sh) && PATH="$$dir:$$PATH" scripts/manifest.sh >bin/kubernetes.yaml
	mv bin/kubernetes.yaml deploy

deploy/helm/alerts.yaml:
	echo '# Generated from deploy/monitoring/alerts.yaml by `make generate`. Do not edit.' | cat - deploy/monitoring/alerts.yaml >$@

next: ## build bin/exonode-next, which supports one more rules version, for tests of rolling upgrades
	$(GO) run ./test/kit/next bin/exonode-next

##@ Other targets
.PHONY: web compliance clean help

web: ## build the verifier for browsers and Node.js in bin/web
	GO=$(GO) scripts/web.sh $(CURDIR)/bin/web
	@printf 'verify.wasm: %d bytes, %d with gzip\n' $$(wc -c <bin/web/verify.wasm) $$(gzip -9c bin/web/verify.wasm | wc -c)

compliance: ## write docs/audit/COMPLIANCE.md and its results from a new run of examples/kernel; make example fails if they are out of date
	cd examples/kernel && $(GOTEST) -count=1 -v -run TestCompliance . -update

clean: ## remove bin/
	rm -rf bin

help: ## list the targets
	@awk -F ':.*## ' '/^##@ / {printf "%s%s\n", n++ ? "\n" : "", substr($$0, 5)} /^[a-z0-9-]+:.*## / {printf "  %-15s %s\n", $$1, $$2}' $(MAKEFILE_LIST)
