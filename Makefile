# The project's tasks. Start with `make drill` and `make test`; `make help` lists the rest. Each task
# installs what it needs, with the scripts in .ci/. docs/contributing/development.md explains the build.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
# No target is a file.
.PHONY: $(shell sed -n 's/^\([a-z-]*\):.*/\1/p' $(MAKEFILE_LIST))

CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/stampede
CARGO_TARGET_DIR ?= $(CURDIR)/target
export CACHE CARGO_TARGET_DIR
export PATH := $(shell CACHE="$(CACHE)" .ci/tools path):$(PATH)
# Tests and drills must not use a developer's own cluster.
export STAMPEDE_CONTEXT = none
# The revision that `stampede version` and a drill report. Tests are built without it, because each
# commit would link every test again.
STAMPEDE_REVISION ?= $(shell git describe --always --dirty 2>/dev/null || echo unknown)
unexport STAMPEDE_REVISION
WITH_REVISION := STAMPEDE_REVISION=$(STAMPEDE_REVISION)
# Where cargo puts the programs of both the `dev` and the `test` profile, whichever was built last.
BUILT := $(CARGO_TARGET_DIR)/debug
# The optimised programs, which a later `make test` does not replace.
BIN := $(CARGO_TARGET_DIR)/drill

# ROCKSDB=static makes tests and drills link RocksDB as a release does.
ROCKSDB ?=
$(if $(filter-out static,$(ROCKSDB)),$(error ROCKSDB must be empty or static))
WITH_STATIC_ROCKSDB := ROCKSDB_LIB_DIR="$$($(CURDIR)/.ci/rocksdb static)" ROCKSDB_STATIC=1
WITH_CHOSEN_ROCKSDB := ROCKSDB_LIB_DIR="$$(.ci/rocksdb chosen)" env $$(! .ci/rocksdb is-static || echo ROCKSDB_STATIC=1)
WITH_ROCKSDB := $(if $(ROCKSDB),$(WITH_STATIC_ROCKSDB),$(WITH_CHOSEN_ROCKSDB))
CARGO := STAMPEDE_REVISION=unknown $(WITH_ROCKSDB) cargo
CARGO_DRILL := $(WITH_REVISION) $(WITH_ROCKSDB) cargo
CARGO_RELEASE := $(WITH_REVISION) $(WITH_STATIC_ROCKSDB) cargo
# Every build but a release has the drill controls. All targets build the whole workspace with the
# same features, so that none recompiles what another built.
FEATURES := --features drill-controls
ALL := --locked --workspace $(FEATURES)
SHIPPED := --package stampede --package stampede-chaos
# Type-checks the code that a release has, without the release profile's build of the dependencies.
AS_IN_A_RELEASE := --config profile.dev.debug-assertions=false

PAGES := src/web
MANUAL := $(CARGO_TARGET_DIR)/manual
PYTHON_SOURCES := tests/mutants/judge.py
PYTHON_SOURCES += examples/purchase.py
PYTHON_SOURCES += benches/support/documents.py
PYTHON_SOURCES += $(wildcard tests/installer/*.py)
# The generated client of the example, for the type checker.
PYTHON_STUBS := $(CARGO_TARGET_DIR)/python-stubs

SCENARIO ?= chaos/scenarios/casn2024-leader-kill.toml
DRILL_ARGS ?=
# Which verdicts make a drill fail: `safety`, `any-unless-busy` or `any`. `make drill` must pass on
# any machine, and the explorer's scenarios leave no room to measure their bounds.
FAIL_ON ?=
GATE = --fail-on $(or $(FAIL_ON),$(if $(filter drill regression-drills,$@),safety,any-unless-busy))
TEST ?=
GROUP ?=
CRATE ?=
SEEDS ?= 200
# The first seed of `make drills` and `make simulation`. The nightly run sets a new one.
FIRST_SEED ?=
FOR ?= 2h
DEMO_ARGS ?=
INSTALLER_ARGS ?=
BENCH ?=
MUTANTS ?= chaos/src/checks/**
MUTANT_ARGS ?=
FUZZ_SECONDS ?= 10
FUZZ_TARGET ?= notifications snap_notifications replay_files statements payouts audit_lines serial_codes manifests documents
# The crates that have fuzz targets.
FUZZED := audit backup gateways input pdf reconciliation
ARGS ?= --help
IMAGE ?= stampede
DRILL_IMAGE ?= stampede-drill
KUBECTL ?= $$(PATH="$$(.ci/tools path)" command -v kubectl)
# Has every planted bug; each is picked by its number (src/base/planted.rs).
PLANTED := $(CARGO_TARGET_DIR)/stampede-with-planted-bugs
# All but 11 and 12, which live in the ports, and 16, which has a test of its own.
SIMULATED_BUGS := 1 2 3 4 5 6 7 8 9 10 13 14 15
# Each removes a safeguard against disk faults, and fails a directed test. 29 fails a storage test.
DISK_BUGS := 19 20 21 22 23 24 25 26 27 28 30 31

help: ## Show this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 25

# make exits with 2 whenever a recipe fails; the last line of a drill gives the drill's own code.
drill: build ## Load three local nodes, kill their leaders and check the result (SCENARIO=file DRILL_ARGS="--seed 7" FAIL_ON=any)
	$(BIN)/stampede-chaos run $(SCENARIO) $(GATE) $(DRILL_ARGS)

soak: build ## Run a 30-minute soak test: normal load, with a fault every 30 seconds (DRILL_ARGS="--seed 7")
	$(BIN)/stampede-chaos run chaos/scenarios/soak.toml $(GATE) $(DRILL_ARGS)

drills: build drill-tools ## Run every scenario except soak and casn2024-full with three seeds; under three hours on two cores (DRILL_ARGS="smoke --seeds 1")
	$(BIN)/stampede-chaos suite $(GATE) $(if $(FIRST_SEED),--first-seed $(FIRST_SEED)) $(DRILL_ARGS)

explore: build drill-tools ## Run random combinations of features and faults with new seeds, and shrink the failures (FOR=2h DRILL_ARGS=--no-shrink)
	$(BIN)/stampede-chaos explore --for $(FOR) $(DRILL_ARGS)

# Such a scenario opens with "# With seed N:".
regression-drills: build drill-tools ## Repeat each explored scenario that once found a defect, with its seed
	for file in $$(grep -l '^# With seed ' chaos/scenarios/explore/*.toml); do \
	  seed=$$(sed -n 's/^# With seed \([0-9]*\).*/\1/p' "$$file"); \
	  $(BIN)/stampede-chaos run "$$file" --seed "$$seed" $(GATE); \
	done

upgrade-drill: build ## Upgrade three nodes under load from the previous release, which it builds from the git history (ROCKSDB=static)
	previous=$$(.ci/build-release); \
	$(BIN)/stampede-chaos run rolling-upgrade --previous-binary "$$previous" $(GATE) $(DRILL_ARGS)

installer-test: build ## Test the installer under load, against systemd and sshd in containers; needs root (INSTALLER_ARGS="--scenario recovery --keep")
	@.ci/tools need installer
	previous=$$(.ci/build-release); \
	tests/installer/run.py --program $(BIN)/stampede --previous "$$previous" --weed "$$(command -v weed)" --cache $(CACHE) $(INSTALLER_ARGS)

simulation: setup ## Run the deterministic simulation in an optimised build, with more seeds than `make test` (SEEDS=200 FIRST_SEED=0)
	SIMULATION_FIRST_SEED=$(or $(FIRST_SEED),0) SIMULATION_SEEDS=$(SEEDS) $(CARGO) test $(ALL) --profile dev --test simulation

check: setup ## Type-check all code, including the tests
	CARGO_INCREMENTAL=1 $(CARGO) check $(ALL) --all-targets

# Written by tests/support/skip.rs. The path is absolute, because each crate's tests run in its folder.
SKIPPED := $(abspath $(CARGO_TARGET_DIR))/skipped-tests
# Many tests mostly wait, so more run at once than there are cores. .config/nextest.toml has the exceptions.
TEST_THREADS ?= $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))
# Tests start thousands of short processes, and each would spend its time zeroing huge pages.
RUN_TESTS := SKIPPED_TESTS_FILE=$(SKIPPED) MIMALLOC_ALLOW_THP=0 MAKEFLAGS= NEXTEST_TEST_THREADS=$(TEST_THREADS) \
  $(CARGO) nextest run

unit: setup nextest ## Run the unit tests (CRATE=consensus builds only that crate; TEST=proposer:: filters by name)
	$(RUN_TESTS) $(if $(CRATE),--locked --package stampede-$(CRATE),$(ALL)) --lib $(TEST)

rules: nextest ## Test the ledger's rules, which needs only the crate domain (TEST=refunds::)
	RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/.ci/test-rustc cargo nextest run --locked --package stampede-domain $(TEST)

# Some tests run the other package's program, which cargo builds only for a test of that package.
test-build: setup
	$(CARGO) test $(ALL) --no-run $(if $(TEST),--test tidy --test checker)

# The slow groups: every profile in .config/nextest.toml but these two.
TEST_GROUPS := $(filter-out default quick,$(shell sed -n 's/^\[profile\.\([a-z]*\)\]$$/\1/p' .config/nextest.toml))
# With this list, tests/tidy/test_groups.rs can ask nextest for the tests without starting a build.
TEST_BINARIES := $(abspath $(CARGO_TARGET_DIR))/test-binaries.json

# Runs the tests that its argument selects, and lists those that were skipped.
define run_tests
@rm -f $(SKIPPED) $(TEST_BINARIES)
@$(if $(TEST),,$(CARGO) nextest list $(ALL) --list-type binaries-only --message-format json --cargo-quiet >$(TEST_BINARIES))
@trap '[ ! -s $(SKIPPED) ] || { echo "Skipped, although shown as passed (make test-tools installs the tools):"; sort -u $(SKIPPED) | sed "s/^/  /"; }' EXIT; \
TEST_BINARIES_FILE=$(TEST_BINARIES) $(RUN_TESTS) $(ALL) $(1)
endef

test: nextest test-build ## Run the quick tier of the tests, or any tests by name (TEST=name, or TEST="--test cluster name")
	@.ci/tools want helm
	$(call run_tests,$(or $(TEST),--profile quick))

ifneq ($(filter test-group,$(MAKECMDGOALS)),)
ifneq ($(words $(GROUP)) $(filter $(TEST_GROUPS),$(GROUP)),1 $(GROUP))
$(error GROUP must be one of: $(TEST_GROUPS))
endif
endif
test-group: test-tools test-build ## Run one slow group of tests; some need root or Docker (GROUP=backups)
	$(call run_tests,--profile $(GROUP) $(TEST))

test-groups: ## List the slow groups
	@echo $(TEST_GROUPS)

test-all: test-tools test-build ## Run the quick tier, every group, and `make verify`
	$(call run_tests,$(TEST))
	$(MAKE) verify

# RocksDB stores the host name in its files, so the fixtures are written under another. Tests share
# fixtures, so they run one at a time.
record-release: test-tools ## Replace the snapshot of released names with this version's, and add its stored fixtures
	RECORD_RELEASE=$$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml) unshare --map-root-user --uts \
	  sh -c 'hostname localhost && $(MAKE) test TEST="--test compatibility" TEST_THREADS=1'
	sed -i '2,$$d' tests/compatibility/removed.toml chaos/tests/compatibility/removed.toml

demo: build ## Run a local three-node cluster until Ctrl-C, and print commands to try (DEMO_ARGS="--port-base 8700")
	$(BIN)/stampede demo $(DEMO_ARGS)

cargo: setup ## Run any cargo command with the tests' tools on the PATH (ARGS="tree --duplicates")
	$(CARGO) $(ARGS)

lint: setup verify-pages docs ## Check formatting, lints, the manual and licences, without changing any file
	@.ci/tools need lints
	cargo fmt --all --check
	shellcheck .ci/* cluster-config/containers/image.sh examples/purchase.sh cluster-config/systemd/*.sh tests/cluster/security/*.sh tests/installer/*.sh
	actionlint .github/workflows/*.yml
	ruff check --no-cache $(PYTHON_SOURCES) tests/cluster/integrating tests/documents
	mkdir -p $(PYTHON_STUBS) && python3 -m grpc_tools.protoc --proto_path=proto \
	  --mypy_out=quiet:$(PYTHON_STUBS) --mypy_grpc_out=quiet:$(PYTHON_STUBS) stampede/v1/issuance.proto
	MYPYPATH=$(PYTHON_STUBS) mypy --strict --cache-dir /dev/null $(PYTHON_SOURCES)
	$(CARGO) clippy $(ALL) --all-targets -- -D warnings
	cargo-deny check bans licenses sources

verify: lint ## Run `make lint`, then check the code as plain Cargo, a release and rustdoc see it
	$(CARGO) clippy --locked --all-targets -- -D warnings
	$(CARGO) check --locked --workspace --bins $(AS_IN_A_RELEASE)
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc $(ALL) --no-deps

verify-pages docs: export PATH := $(shell CACHE="$(CACHE)" .ci/tools page-path):$(PATH)
verify-pages: ## Type-check and lint the web pages and their tests (part of lint)
	@.ci/tools need pages
	@# The package's script expects an activated conda environment.
	CONDA_PREFIX="$$(dirname "$$(command -v tsc)")/.." tsc --project $(PAGES)
	cd $(PAGES) && biome check --error-on-warnings
	ruff check --no-cache tests/browser

# Several tests write to one page, so they run one at a time.
generate: setup nextest ## Write the manual's generated tables, keys.toml and the generated recording rules from the code
	UPDATE_DOCS=1 $(RUN_TESTS) $(ALL) --test-threads 1 -E 'test(/(^|::)generated_/)'

docs: ## Build the manual as a book in target/manual/, and check its links
	@.ci/tools need manual
	@.ci/book $(MANUAL)

RUST_VERSION_MIN := $(shell sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
msrv: setup ## Type-check everything with the minimum supported Rust version, which rustup installs
	rustup toolchain install $(RUST_VERSION_MIN) --profile minimal --no-self-update
	$(CARGO) +$(RUST_VERSION_MIN) check $(ALL) --all-targets --target-dir $(CARGO_TARGET_DIR)/msrv

advisories: ## Check the dependencies against the RustSec advisory database, which it downloads
	@.ci/tools need deny
	cargo-deny check advisories

fix: setup ## Format the code and apply clippy's automatic fixes
	cargo fmt --all
	$(CARGO) clippy --workspace --all-targets $(FEATURES) --fix --allow-dirty --allow-staged

# The release profile, but with the RocksDB of the tests, which may be a shared library. Hence a
# folder of its own: nothing that is shipped comes from there.
CARGO_BENCH := $(CARGO_DRILL) bench --locked --workspace --profile release --target-dir $(CARGO_TARGET_DIR)/bench
BENCH_PARTS := $(or $(BENCH),compare)
BENCH_PEERS := $(or $(BENCH_SYSTEMS),$(if $(filter compare realistic growth growth-rates,$(BENCH_PARTS)),postgres) $(if $(filter compare realistic failover,$(BENCH_PARTS)),etcd))
BENCH_PYTHON := $(if $(filter documents,$(or $(BENCH),documents)),python)
# `breadth` needs the drill tool, which Cargo builds along with the checker's benchmark.
bench: setup ## Benchmark throughput against PostgreSQL, etcd and pyHanko, restarts and overload (BENCH="compare growth" selects parts)
	@.ci/tools want $(findstring postgres,$(BENCH_PEERS)) $(findstring etcd,$(BENCH_PEERS)) $(BENCH_PYTHON)
	$(if $(filter breadth,$(BENCH)),$(CARGO_BENCH) --bench checker --no-run)
	$(CARGO_BENCH) --bench cluster -- $(BENCH)
	$(if $(BENCH),,$(CARGO_BENCH) --bench checker)

planted-bugs: planted nextest ## Check that drills detect every planted bug, and report nothing in clean runs
	$(BIN)/stampede-chaos planted-bugs --planted-binary $(PLANTED)
	$(CARGO) test --profile dev $(ALL),planted-bugs --no-run --test tidy
	$(CARGO) nextest run --cargo-profile dev $(ALL),planted-bugs --test drills live::planted

KILL_MATRIX := $(CARGO_TARGET_DIR)/kill-matrix.md
kill-matrix: planted ## Detect every planted bug three times, and write the results to target/kill-matrix.md
	printf '%s\n' '<!-- kill-matrix: written by `make kill-matrix` -->' '<!-- /kill-matrix -->' > $(KILL_MATRIX)
	$(BIN)/stampede-chaos planted-bugs --planted-binary $(PLANTED) --finds 3 --clean-runs 0 --table $(KILL_MATRIX)

simulated-bugs: setup ## Check that the simulation detects every planted bug in the layers that it runs
	@for bug in $(SIMULATED_BUGS); do \
	  STAMPEDE_PLANTED_BUG=$$bug $(CARGO) test --quiet --profile dev $(ALL),planted-bugs --test simulation \
	    the_planted_bug_is_found_by_name -- --ignored || exit; \
	done
	@{ STAMPEDE_PLANTED_BUG=16 $(CARGO) test --profile dev $(ALL),planted-bugs --test simulation \
	  a_leader_whose_disk_stalls_steps_down || true; } | grep 'steps_down \.\.\. FAILED' && echo "as it must with planted bug 16"
	@for bug in $(DISK_BUGS); do \
	  { STAMPEDE_PLANTED_BUG=$$bug $(CARGO) test --profile dev $(ALL),planted-bugs --test simulation disk:: 2>/dev/null || true; } | \
	    grep '^test disk::.* FAILED' && echo "as it must with planted bug $$bug" || { echo "planted bug $$bug was not found"; exit 1; }; \
	done
	@{ STAMPEDE_PLANTED_BUG=29 $(CARGO) test --profile dev $(ALL),planted-bugs --test storage \
	  snapshot_with_a_faulty_index || true; } | grep 'repaired \.\.\. FAILED' && echo "as it must with planted bug 29"
	@{ STAMPEDE_PLANTED_BUG=57 $(CARGO) test --profile dev --locked --package stampede-storage --features planted-bugs --lib \
	  after_the_scan_are_found || true; } | grep 'the key filter lacks a stored key' && echo "as it must with planted bug 57"

planted: setup
	$(CARGO_DRILL) build --bin stampede $(ALL),planted-bugs
	ln -f $(BUILT)/stampede $(PLANTED)
	$(MAKE) build

mutants: ## Run mutation tests on the checker; a full run takes many hours (MUTANTS=chaos/src/checks/ledger/money.rs)
	@.ci/tools need mutants
	CARGO_TARGET_DIR=$(CARGO_TARGET_DIR)/mutants cargo-mutants mutants --workspace --file '$(MUTANTS)' --output $(CARGO_TARGET_DIR)

ledger-mutants: build ## Check how many of 60 changes to the ledger the simulation and a short drill find (MUTANT_ARGS="--seed 2")
	@.ci/tools need mutants
	$(WITH_ROCKSDB) STAMPEDE_REVISION=unknown tests/mutants/judge.py $(MUTANT_ARGS) \
	  --cargo-mutants cargo-mutants --tool $(BIN)/stampede-chaos --folder $(CARGO_TARGET_DIR)/ledger-mutants \
	  -- cargo test $(ALL) --target-dir $(abspath $(CARGO_TARGET_DIR))/ledger-mutants/target

fuzz: setup ## Fuzz each parser for ten seconds (FUZZ_SECONDS=300 FUZZ_TARGET=statements)
	@[ "$(FUZZ_SECONDS)" -gt 0 ] || { echo "FUZZ_SECONDS must be a positive number." >&2; exit 1; }
	@binaries=$$(RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/.ci/fuzz-rustc $(CARGO) test --locked $(FUZZED:%=--package stampede-%) \
	  --features stampede-testkit/libfuzzer --lib --no-run --message-format json-render-diagnostics | sed -n 's/.*"executable":"\([^"]*\)".*/\1/p'); \
	for target in $(FUZZ_TARGET); do \
	  for tests in $$binaries; do \
	    name=$$("$$tests" --list | sed -n "s/\(.*::fuzz_$$target\): test/\1/p"); \
	    [ -z "$$name" ] || break; \
	  done; \
	  folder=$(CARGO_TARGET_DIR)/fuzz/$$target; \
	  [ -n "$$name" ] || { echo "There is no fuzz target $$target: see docs/contributing/development.md." >&2; exit 1; }; \
	  mkdir -p "$$folder"; \
	  FUZZ_DIR=$$folder FUZZ_SECONDS=$(FUZZ_SECONDS) "$$tests" --exact "$$name" --nocapture >"$$folder/log" 2>&1 || \
	    { tail -n 30 "$$folder/log"; echo "To repeat it: FUZZ_INPUT=<that file> make unit TEST=fuzz_$$target"; exit 1; }; \
	  echo "$$target: $$(grep '^Done' "$$folder/log")"; \
	done

build: setup ## Build stampede and stampede-chaos, and print their folder
	$(CARGO_DRILL) build $(ALL) --bins
	@mkdir -p $(BIN) && ln -f $(BUILT)/stampede $(BUILT)/stampede-chaos $(BIN)/
	@echo "The commands are in $(BIN): export PATH=$(BIN):\$$PATH"

RELEASE := $(CARGO_TARGET_DIR)/release
PROGRAM := $(CARGO_TARGET_DIR)/stampede
release: setup ## Build both programs for production: release profile, no drill controls, static RocksDB, debug data apart
	@.ci/rocksdb static >/dev/null
	$(CARGO_RELEASE) build --locked --release $(SHIPPED) --bins
	@if ldd $(RELEASE)/stampede 2>/dev/null | grep -F -e rocksdb -e $(CACHE); then echo "A release must not need these libraries." >&2; exit 1; fi
	.ci/split-debug $(RELEASE) $(CARGO_TARGET_DIR)
	@echo "The programs are $(PROGRAM) and $(PROGRAM)-chaos"

image: release ## Build the container image of stampede; needs Docker but no registry (IMAGE=name:tag)
	cluster-config/containers/image.sh $(IMAGE) $(PROGRAM)

drill-image: release ## Build the image of the Helm chart's drill, with stampede-chaos and kubectl (DRILL_IMAGE=name:tag KUBECTL=program)
	@.ci/tools want kubectl
	@[ -x "$(KUBECTL)" ] || { echo "There is no kubectl: pass the path of one in KUBECTL." >&2; exit 1; }
	cluster-config/containers/image.sh $(DRILL_IMAGE) $(PROGRAM)-chaos cluster-config/containers/drill.Dockerfile $(KUBECTL)

dist: docs release ## Pack both programs with the manual, completions, man pages, licences and checksums into target/dist/, and their debug data apart
	.ci/dist $(CARGO_TARGET_DIR) $(MANUAL) $(CARGO_TARGET_DIR)/dist

INSTALLED := $(CARGO_TARGET_DIR)/installed
install-check: setup nextest release ## Test the archive of `make dist` and a `cargo install` of the last commit, each with the demo and a drill
	PROGRAMS_TO_PACK=$(RELEASE) $(RUN_TESTS) $(ALL) --test drills installed::
	cd / && $(WITH_STATIC_ROCKSDB) cargo install --locked --force --git file://$(CURDIR) --root $(INSTALLED) --target-dir $(INSTALLED)/build stampede stampede-chaos
	$(INSTALLED)/bin/stampede --version | grep -F "$$(git rev-parse HEAD | cut -c 1-7)"
	PROGRAMS_TO_PACK=$(INSTALLED)/bin $(RUN_TESTS) $(ALL) --test drills installed::

setup: ## Install what a build needs, and point plain cargo and editors to the cached RocksDB
	@.ci/setup
	@$(if $(ROCKSDB),.ci/rocksdb static >/dev/null)

test-tools: setup nextest ## Install the outside tools of the tests
	@.ci/tools want tests

drill-tools: ## Install the load balancers, and the tools for network and disk faults
	@.ci/tools want drills

nextest:
	@.ci/tools need nextest
