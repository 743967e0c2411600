# Every target installs what it needs. Start with `make drill` and `make test`; `make help` lists the
# rest, and docs/reference/development.md explains the profiles and where RocksDB comes from.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c

CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/stampede
CARGO_TARGET_DIR ?= $(CURDIR)/target
export CARGO_TARGET_DIR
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

# For example 0.19.0+11.8.1: the version of the bindings, then that of RocksDB.
ROCKSDB_VERSION := $(shell sed -n '/^name = "librocksdb-sys"/{n;s/version = "\(.*\)"/\1/p;}' Cargo.lock)
$(if $(ROCKSDB_VERSION),,$(error Cargo.lock names no version of librocksdb-sys))
ROCKSDB_DIR := $(CACHE)/rocksdb-$(ROCKSDB_VERSION)
# Compiled from source and linked statically: for everything that is shipped.
ROCKSDB_COMPILED_DIR := $(ROCKSDB_DIR)/lz4
ROCKSDB_COMPILED := $(ROCKSDB_COMPILED_DIR)/librocksdb.a
# The same as releases up to 0.3.0 have it. They cannot link the one with LZ4.
ROCKSDB_WITHOUT_LZ4 := $(ROCKSDB_DIR)/librocksdb.a
# Holds the folder of the library that all other builds link: prebuilt if possible, else compiled.
ROCKSDB_CHOICE := $(ROCKSDB_DIR)/lib-dir
# ROCKSDB=static makes those builds link the library as a release does.
ROCKSDB ?=
$(if $(filter-out static,$(ROCKSDB)),$(error ROCKSDB must be empty or static))
WITH_STATIC_ROCKSDB := ROCKSDB_LIB_DIR=$(ROCKSDB_COMPILED_DIR) ROCKSDB_STATIC=1
WITH_ROCKSDB := $(if $(ROCKSDB),$(WITH_STATIC_ROCKSDB),ROCKSDB_LIB_DIR="$$(cat $(ROCKSDB_CHOICE))")
CARGO := STAMPEDE_REVISION=unknown $(WITH_ROCKSDB) cargo
CARGO_DRILL := $(WITH_REVISION) $(WITH_ROCKSDB) cargo
CARGO_RELEASE := $(WITH_REVISION) $(WITH_STATIC_ROCKSDB) cargo
# Every build but a release has the drill controls. All targets build the whole workspace with the
# same features, so that none recompiles what another built.
FEATURES := --features drill-controls
ALL := --locked --workspace $(FEATURES)
SHIPPED := --package stampede --package stampede-chaos
CARGO_QUICK := RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/.ci/test-rustc $(CARGO)
# Type-checks the code that a release has, without the release profile's build of the dependencies.
AS_IN_A_RELEASE := --config profile.dev.debug-assertions=false

CARGO_DENY_VERSION := 0.19.0
CARGO_DENY := $(CACHE)/cargo-deny-$(CARGO_DENY_VERSION)/bin/cargo-deny
NEXTEST_VERSION := 0.9.132
NEXTEST := $(CACHE)/cargo-nextest-$(NEXTEST_VERSION)
ACTIONLINT_VERSION := 1.7.12
ACTIONLINT := $(CACHE)/actionlint-$(ACTIONLINT_VERSION)
CARGO_MUTANTS_VERSION := 27.1.0
CARGO_MUTANTS := $(CACHE)/tools/bin/cargo-mutants
# The S3 server of the backup tests.
SEAWEEDFS_VERSION := 4.18
SEAWEEDFS := $(CACHE)/seaweedfs-$(SEAWEEDFS_VERSION)
# The stock client of the TLS tests.
GRPCURL_VERSION := 1.9.3
GRPCURL := $(CACHE)/grpcurl-$(GRPCURL_VERSION)
# The tests of the Helm chart. The drill image has the same kubectl.
HELM_VERSION := 4.2.0
HELM := $(CACHE)/kubernetes-helm-$(HELM_VERSION)
KUBERNETES_VERSION := 1.34.3
KUBERNETES_CLIENT := $(CACHE)/kubernetes-client-$(KUBERNETES_VERSION)
KUBERNETES_SERVER := $(CACHE)/kubernetes-server-$(KUBERNETES_VERSION)
ETCD_VERSION := 3.4.16
ETCD := $(CACHE)/etcd-$(ETCD_VERSION)
COREDNS_VERSION := 1.8.4
COREDNS := $(CACHE)/coredns-$(COREDNS_VERSION)
CNI_VERSION := 1.3.0
CNI := $(CACHE)/cni-plugins-$(CNI_VERSION)
KUBERNETES_PATH := $(HELM)/bin:$(KUBERNETES_CLIENT)/bin:$(KUBERNETES_SERVER)/bin:$(ETCD)/bin:$(COREDNS)/bin:$(CNI)/lib/cni
# The type checker and the linter of the web pages. The first package brings its own Node.js.
TYPESCRIPT_VERSION := 5.9.3
TYPESCRIPT := $(CACHE)/typescript-$(TYPESCRIPT_VERSION)
BIOME_VERSION := 2.4.10
BIOME := $(CACHE)/biome-$(BIOME_VERSION)
PAGES := src/transport/web
# The manual's builder and link checker.
MDBOOK_VERSION := 0.5.2
MDBOOK := $(CACHE)/mdbook-$(MDBOOK_VERSION)
LYCHEE_VERSION := 0.23.0
LYCHEE := $(CACHE)/lychee-$(LYCHEE_VERSION)
MANUAL := $(CARGO_TARGET_DIR)/manual
PYTHON_TOOLS := $(CACHE)/tools/python
# Is newer than tests/requirements.txt once those are installed.
PYTHON_INSTALLED := $(PYTHON_TOOLS)/installed
PYTHON_SOURCES := tests/mutants/judge.py
PYTHON_SOURCES += examples/purchase.py
PYTHON_SOURCES += benches/support/documents.py
PYTHON_SOURCES += $(wildcard tests/installer/*.py)
# The generated client of the example, for the type checker.
PYTHON_STUBS := $(CARGO_TARGET_DIR)/python-stubs

# The commit of each release, and the release from which `make upgrade-drill` upgrades.
RELEASE_0.1.0 := f9fcc7e
RELEASE_0.2.0 := 14031837
RELEASE_0.3.0 := bcc803b7
RELEASE_0.4.0 := 618ce739
FROM ?= 0.4.0
RELEASED_COMMIT := $(RELEASE_$(FROM))
RELEASED := $(CACHE)/released-$(RELEASED_COMMIT)$(ROCKSDB:%=-%)/stampede

SCENARIO ?= chaos/scenarios/casn2024-leader-kill.toml
DRILL_ARGS ?=
# Which verdicts make a drill fail: `safety`, or `any` for the objectives too.
FAIL_ON ?= safety
TEST ?=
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
KUBECTL ?= $(KUBERNETES_CLIENT)/bin/kubectl
# Has every planted bug; each is picked by its number (src/base/planted.rs).
PLANTED := $(CARGO_TARGET_DIR)/stampede-with-planted-bugs
# All but 11 and 12, which live in transport, and 16, which has a test of its own.
SIMULATED_BUGS := 1 2 3 4 5 6 7 8 9 10 13 14 15
# Each removes a safeguard against disk faults, and fails a directed test. 29 fails a storage test.
DISK_BUGS := 19 20 21 22 23 24 25 26 27 28 30 31

.PHONY: help drill soak drills explore upgrade-drill simulation check unit test demo cargo verify fix bench planted-bugs kill-matrix simulated-bugs mutants ledger-mutants
.PHONY: record-release fuzz report-check build release image dist install-check setup libclang prometheus seaweedfs grpcurl drill-tools
.PHONY: drill-image kubectl kubernetes etcd postgres python-tools curl chromium pdf-tools verify-pages docs msrv advisories nextest rules

help: ## Show this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

# make exits with 2 whenever a recipe fails; the last line of a drill gives the drill's own code.
drill: build ## Load three local nodes, kill their leaders and check the result (SCENARIO=file DRILL_ARGS="--seed 7" FAIL_ON=any)
	$(BIN)/stampede-chaos run $(SCENARIO) --fail-on $(FAIL_ON) $(DRILL_ARGS)

soak: build ## Run a 30-minute soak test: normal load, with a fault every 30 seconds (DRILL_ARGS="--seed 7")
	$(BIN)/stampede-chaos run chaos/scenarios/soak.toml --fail-on $(FAIL_ON) $(DRILL_ARGS)

drills: build drill-tools ## Run every scenario except soak and casn2024-full with three seeds; under three hours on two cores (DRILL_ARGS="smoke --seeds 1")
	$(BIN)/stampede-chaos suite --fail-on $(FAIL_ON) $(if $(FIRST_SEED),--first-seed $(FIRST_SEED)) $(DRILL_ARGS)

explore: build drill-tools ## Run random combinations of features and faults with new seeds, and shrink the failures (FOR=2h DRILL_ARGS=--no-shrink)
	$(BIN)/stampede-chaos explore --for $(FOR) $(DRILL_ARGS)

upgrade-drill: $(RELEASED) build ## Upgrade three nodes under load from a release, which it builds from the git history (FROM=0.1.0 ROCKSDB=static)
	@# Release 0.1.0 does not record the folder of a shared RocksDB.
	LD_LIBRARY_PATH="$$(cat $(ROCKSDB_CHOICE))" $(BIN)/stampede-chaos run rolling-upgrade --previous-binary $(RELEASED) --fail-on $(FAIL_ON) $(DRILL_ARGS)

.PHONY: installer-test
installer-test: $(RELEASED) build seaweedfs ## Test the installer under load, against systemd and sshd in containers; needs root (INSTALLER_ARGS="--scenario recovery --keep")
	@.ci/need docker docker.io moby-engine
	@.ci/need debootstrap debootstrap debootstrap
	@.ci/need ssh-keygen openssh-client openssh
	@.ci/need python3 python3 python3
	tests/installer/run.py --program $(BIN)/stampede --previous $(RELEASED) --weed $(SEAWEEDFS)/bin/weed --cache $(CACHE) $(INSTALLER_ARGS)

simulation: setup ## Run the deterministic simulation in an optimised build, with more seeds than `make test` (SEEDS=200 FIRST_SEED=0)
	SIMULATION_FIRST_SEED=$(or $(FIRST_SEED),0) SIMULATION_SEEDS=$(SEEDS) $(CARGO) test $(ALL) --profile dev --test simulation

check: setup ## Type-check all code, including the tests
	CARGO_INCREMENTAL=1 $(CARGO) check $(ALL) --all-targets

# Written by tests/support/skip.rs. The path is absolute, because each crate's tests run in its folder.
SKIPPED := $(abspath $(CARGO_TARGET_DIR))/skipped-tests
# Many tests mostly wait, so more run at once than there are cores. .config/nextest.toml has the groups.
TEST_THREADS ?= $(shell echo $$(($$(getconf _NPROCESSORS_ONLN) + 2)))
# Tests start thousands of short processes, and each would spend its time zeroing huge pages.
RUN_TESTS := SKIPPED_TESTS_FILE=$(SKIPPED) MIMALLOC_ALLOW_THP=0 MAKEFLAGS= NEXTEST_TEST_THREADS=$(TEST_THREADS) \
  PATH="$(SEAWEEDFS)/bin:$(GRPCURL)/bin:$(KUBERNETES_PATH):$(PYTHON_TOOLS)/bin:$(NEXTEST)/bin:$$PATH" $(CARGO_QUICK) nextest run

unit: setup nextest ## Run the unit tests (CRATE=consensus builds only that crate; TEST=proposer:: filters by name)
	$(RUN_TESTS) $(if $(CRATE),--locked --package stampede-$(CRATE),$(ALL)) --lib $(TEST)

rules: nextest ## Test the ledger's rules, which needs only the crate domain (TEST=refunds::)
	PATH="$(NEXTEST)/bin:$$PATH" RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/.ci/test-rustc cargo nextest run --locked --package stampede-domain $(TEST)

# Some tests run the other package's program, which cargo builds only for a test of that package.
.PHONY: test-build
test-build: setup
	$(CARGO_QUICK) test $(ALL) --no-run $(if $(TEST),--test tidy --test checker)

.PHONY: test-tools
test-tools: setup nextest prometheus seaweedfs grpcurl curl chromium pdf-tools kubernetes drill-tools python-tools

test: test-tools test-build ## Run every test, and list those that were skipped (TEST=name, or TEST="--test cluster name")
	@rm -f $(SKIPPED)
	@trap '[ ! -s $(SKIPPED) ] || { echo "Skipped, although shown as passed:"; sort -u $(SKIPPED) | sed "s/^/  /"; }' EXIT; \
	$(RUN_TESTS) $(ALL) $(TEST)

# RocksDB stores the host name in its files, so the fixtures are written under another. Tests share
# fixtures, so they run one at a time.
record-release: test-tools ## Add this version's contracts and fixtures to the release guard
	RECORD_RELEASE=$$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml) unshare --map-root-user --uts \
	  sh -c 'hostname localhost && $(MAKE) test TEST="--test compatibility" TEST_THREADS=1'

demo: build ## Run a local three-node cluster until Ctrl-C, and print commands to try (DEMO_ARGS="--port-base 8700")
	$(BIN)/stampede demo $(DEMO_ARGS)

cargo: setup ## Run any cargo command with the cached RocksDB (ARGS="tree --duplicates")
	$(CARGO) $(ARGS)

verify: setup $(CARGO_DENY) $(PYTHON_INSTALLED) verify-pages docs ## Check formatting, lints, docs and licences, without changing any file
	cargo fmt --all --check
	@.ci/need shellcheck shellcheck ShellCheck shellcheck
	shellcheck .ci/* cluster-config/containers/image.sh examples/purchase.sh cluster-config/systemd/*.sh tests/cluster/security/*.sh tests/installer/*.sh
	@.ci/prebuilt-tool actionlint $(ACTIONLINT_VERSION) $(ACTIONLINT) actionlint --version
	$(ACTIONLINT)/bin/actionlint .github/workflows/*.yml
	$(PYTHON_TOOLS)/bin/ruff check --no-cache $(PYTHON_SOURCES) tests/cluster/integrating tests/documents
	mkdir -p $(PYTHON_STUBS) && PATH="$(PYTHON_TOOLS)/bin:$$PATH" python3 -m grpc_tools.protoc --proto_path=proto \
	  --mypy_out=quiet:$(PYTHON_STUBS) --mypy_grpc_out=quiet:$(PYTHON_STUBS) stampede/v1/issuance.proto
	MYPYPATH=$(PYTHON_STUBS) $(PYTHON_TOOLS)/bin/mypy --strict --cache-dir /dev/null $(PYTHON_SOURCES)
	$(CARGO) clippy $(ALL) --all-targets -- -D warnings
	$(CARGO) check --locked --workspace --bins $(AS_IN_A_RELEASE)
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc $(ALL) --no-deps
	$(CARGO_DENY) check bans licenses sources

verify-pages: $(PYTHON_INSTALLED) ## Type-check and lint the web pages and their tests (part of verify)
	@.ci/prebuilt-tool typescript $(TYPESCRIPT_VERSION) $(TYPESCRIPT) node --version
	@.ci/prebuilt-tool biome $(BIOME_VERSION) $(BIOME) biome --version
	$(TYPESCRIPT)/bin/node $(TYPESCRIPT)/lib/node_modules/typescript/bin/tsc --project $(PAGES)
	cd $(PAGES) && $(BIOME)/bin/biome check --error-on-warnings
	$(PYTHON_TOOLS)/bin/ruff check --no-cache tests/browser

docs: ## Build the manual as a book in target/manual/, and check its links
	@command -v mdbook >/dev/null || .ci/prebuilt-tool mdbook $(MDBOOK_VERSION) $(MDBOOK) mdbook --version
	@command -v lychee >/dev/null || .ci/prebuilt-tool lychee $(LYCHEE_VERSION) $(LYCHEE) lychee --version
	@PATH="$(MDBOOK)/bin:$(LYCHEE)/bin:$$PATH" .ci/book $(MANUAL)

RUST_VERSION_MIN := $(shell sed -n 's/^rust-version = "\(.*\)"/\1/p' Cargo.toml)
msrv: setup ## Type-check everything with the minimum supported Rust version, which rustup installs
	rustup toolchain install $(RUST_VERSION_MIN) --profile minimal --no-self-update
	$(CARGO) +$(RUST_VERSION_MIN) check $(ALL) --all-targets --target-dir $(CARGO_TARGET_DIR)/msrv

advisories: $(CARGO_DENY) ## Check the dependencies against the RustSec advisory database, which it downloads
	$(CARGO_DENY) check advisories

fix: setup ## Format the code and apply clippy's automatic fixes
	cargo fmt --all
	$(CARGO) clippy --workspace --all-targets $(FEATURES) --fix --allow-dirty --allow-staged

# The release profile, but with the RocksDB of the tests, which may be a shared library. Hence a
# folder of its own: nothing that is shipped comes from there.
CARGO_BENCH := $(CARGO_DRILL) bench --locked --workspace --profile release --target-dir $(CARGO_TARGET_DIR)/bench
BENCH_PARTS := $(or $(BENCH),compare)
BENCH_PEERS := $(or $(BENCH_SYSTEMS),$(if $(filter compare realistic growth growth-rates,$(BENCH_PARTS)),postgres) $(if $(filter compare realistic failover,$(BENCH_PARTS)),etcd))
BENCH_PYTHON := $(if $(filter documents,$(or $(BENCH),documents)),$(PYTHON_INSTALLED))
bench: setup $(findstring postgres,$(BENCH_PEERS)) $(findstring etcd,$(BENCH_PEERS)) $(BENCH_PYTHON) ## Benchmark throughput against PostgreSQL, etcd and pyHanko, restarts and overload (BENCH="compare growth" selects parts)
	PATH="$(ETCD)/bin:$(PYTHON_TOOLS)/bin:$$PATH" $(CARGO_BENCH) --bench cluster -- $(BENCH)
	$(if $(BENCH),,$(CARGO_BENCH) --bench checker)

planted-bugs: planted nextest ## Check that drills detect every planted bug, and report nothing in clean runs
	$(BIN)/stampede-chaos planted-bugs --planted-binary $(PLANTED)
	$(CARGO) test --profile dev $(ALL),planted-bugs --no-run --test tidy
	PATH="$(NEXTEST)/bin:$$PATH" $(CARGO) nextest run --cargo-profile dev $(ALL),planted-bugs --test drills live::planted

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

.PHONY: planted
planted: setup
	$(CARGO_DRILL) build --bin stampede $(ALL),planted-bugs
	ln -f $(BUILT)/stampede $(PLANTED)
	$(MAKE) build

mutants: $(CARGO_MUTANTS) ## Run mutation tests on the checker; a full run takes many hours (MUTANTS=chaos/src/checks/ledger/money.rs)
	CARGO_TARGET_DIR=$(CARGO_TARGET_DIR)/mutants $(CARGO_MUTANTS) mutants --workspace --file '$(MUTANTS)' --output $(CARGO_TARGET_DIR)

ledger-mutants: build $(CARGO_MUTANTS) ## Check how many of 60 changes to the ledger the simulation and a short drill find (MUTANT_ARGS="--seed 2")
	$(WITH_ROCKSDB) STAMPEDE_REVISION=unknown RUSTC_WORKSPACE_WRAPPER=$(CURDIR)/.ci/test-rustc tests/mutants/judge.py $(MUTANT_ARGS) \
	  --cargo-mutants $(CARGO_MUTANTS) --tool $(BIN)/stampede-chaos --folder $(CARGO_TARGET_DIR)/ledger-mutants \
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
	  [ -n "$$name" ] || { echo "There is no fuzz target $$target: see docs/reference/development.md." >&2; exit 1; }; \
	  mkdir -p "$$folder"; \
	  FUZZ_DIR=$$folder FUZZ_SECONDS=$(FUZZ_SECONDS) "$$tests" --exact "$$name" --nocapture >"$$folder/log" 2>&1 || \
	    { tail -n 30 "$$folder/log"; echo "To repeat it: FUZZ_INPUT=<that file> make unit TEST=fuzz_$$target"; exit 1; }; \
	  echo "$$target: $$(grep '^Done' "$$folder/log")"; \
	done

report-check: ## Test the drill report in headless Chromium, which must be installed (CHROMIUM=program)
	cargo test --locked --package stampede-chaos --test report_in_browser -- --nocapture

build: setup ## Build stampede and stampede-chaos, and print their folder
	$(CARGO_DRILL) build $(ALL) --bins
	@mkdir -p $(BIN) && ln -f $(BUILT)/stampede $(BUILT)/stampede-chaos $(BIN)/
	@echo "The commands are in $(BIN): export PATH=$(BIN):\$$PATH"

RELEASE := $(CARGO_TARGET_DIR)/release
PROGRAM := $(CARGO_TARGET_DIR)/stampede
release: libclang $(ROCKSDB_COMPILED) ## Build both programs for production: release profile, no drill controls, static RocksDB
	$(CARGO_RELEASE) build --locked --release $(SHIPPED) --bins
	@if ldd $(RELEASE)/stampede 2>/dev/null | grep -F -e rocksdb -e $(CACHE); then echo "A release must not need these libraries." >&2; exit 1; fi
	ln -f $(RELEASE)/stampede $(RELEASE)/stampede-chaos $(CARGO_TARGET_DIR)/
	@echo "The programs are $(PROGRAM) and $(PROGRAM)-chaos"

image: release ## Build the container image of stampede; needs Docker but no registry (IMAGE=name:tag)
	cluster-config/containers/image.sh $(IMAGE) $(PROGRAM)

drill-image: kubectl release ## Build the image of the Helm chart's drill, with stampede-chaos and kubectl (DRILL_IMAGE=name:tag KUBECTL=program)
	@[ -x "$(KUBECTL)" ] || { echo "There is no kubectl at $(KUBECTL): pass the path of one in KUBECTL." >&2; exit 1; }
	cluster-config/containers/image.sh $(DRILL_IMAGE) $(PROGRAM)-chaos cluster-config/containers/drill.Dockerfile $(KUBECTL)

dist: docs release ## Pack both programs with the manual, completions, man pages, licences and checksums into target/dist/
	.ci/dist $(RELEASE) $(MANUAL) $(CARGO_TARGET_DIR)/dist

INSTALLED := $(CARGO_TARGET_DIR)/installed
install-check: setup nextest release ## Test the archive of `make dist` and a `cargo install` of the last commit, each with the demo and a drill
	PROGRAMS_TO_PACK=$(RELEASE) $(RUN_TESTS) $(ALL) --test drills installed::
	cd / && $(WITH_STATIC_ROCKSDB) cargo install --locked --force --git file://$(CURDIR) --root $(INSTALLED) --target-dir $(INSTALLED)/build stampede stampede-chaos
	$(INSTALLED)/bin/stampede --version | grep -F "$$(git rev-parse HEAD | cut -c 1-7)"
	PROGRAMS_TO_PACK=$(INSTALLED)/bin $(RUN_TESTS) $(ALL) --test drills installed::

setup: libclang $(ROCKSDB_CHOICE) $(if $(ROCKSDB),$(ROCKSDB_COMPILED))

# A cache that has chosen the library without LZ4 must choose again.
ifeq ($(shell cat $(ROCKSDB_CHOICE) 2>/dev/null),$(ROCKSDB_DIR))
.PHONY: $(ROCKSDB_CHOICE)
endif

$(ROCKSDB_CHOICE): | libclang
	@mkdir -p $(ROCKSDB_DIR)
	@if .ci/prebuilt-rocksdb $(lastword $(subst +, ,$(ROCKSDB_VERSION))) $(ROCKSDB_DIR)/prebuilt; then \
	  echo "Using the prebuilt RocksDB in $(ROCKSDB_DIR)/prebuilt."; echo $(ROCKSDB_DIR)/prebuilt/lib > $@; \
	else $(MAKE) $(ROCKSDB_COMPILED); echo $(ROCKSDB_COMPILED_DIR) > $@; fi

# The library gets the features that the workspace in the folder $(1) asks for.
define compile_rocksdb
@echo "Compiling RocksDB, once: about twenty minutes on two cores. It is kept in $(@D)."
cd $(1) && env -u ROCKSDB_LIB_DIR CARGO_TARGET_DIR=$(@D)/build cargo build --locked --release -p librocksdb-sys
cp "$$(find $(@D)/build -name librocksdb.a | head -1)" $@.partial
mv $@.partial $@
rm -rf $(@D)/build
endef

$(ROCKSDB_COMPILED): | libclang
	$(call compile_rocksdb,.)

$(ROCKSDB_WITHOUT_LZ4): | libclang
	mkdir -p $(@D)/source
	git archive $(RELEASE_0.3.0) | tar -x -C $(@D)/source
	$(call compile_rocksdb,$(@D)/source)
	rm -rf $(@D)/source

RELEASED_ROCKSDB := $(if $(filter 0.1.0 0.2.0 0.3.0,$(FROM)),$(ROCKSDB_WITHOUT_LZ4),$(ROCKSDB_COMPILED))
# These are expanded in the recipe, once the choice is made.
IS_RELEASED_STATIC = $(or $(ROCKSDB),$(filter $(ROCKSDB_COMPILED_DIR),$(shell cat $(ROCKSDB_CHOICE))))
WITH_RELEASED_ROCKSDB = $(if $(IS_RELEASED_STATIC),ROCKSDB_LIB_DIR=$(dir $(RELEASED_ROCKSDB)) ROCKSDB_STATIC=1,$(WITH_ROCKSDB))
$(RELEASED): | libclang $(ROCKSDB_CHOICE)
	@[ -n "$(RELEASED_COMMIT)" ] || { echo "There is no release $(FROM): CHANGELOG.md lists them." >&2; exit 1; }
	@git cat-file -e $(RELEASED_COMMIT)^{commit} || { echo "This clone lacks release $(FROM): run git fetch --unshallow." >&2; exit 1; }
	$(if $(IS_RELEASED_STATIC),$(MAKE) $(RELEASED_ROCKSDB))
	mkdir -p $(@D)/source
	git archive $(RELEASED_COMMIT) | tar -x -C $(@D)/source
	cd $(@D)/source && CARGO_TARGET_DIR=$(@D)/build STAMPEDE_REVISION=$(RELEASED_COMMIT) $(WITH_RELEASED_ROCKSDB) cargo build --locked --bin stampede
	mv $(@D)/build/debug/stampede $@
	rm -rf $(@D)/source $(@D)/build

# An installed cargo-nextest is used if .config/nextest.toml accepts its version.
nextest:
	@PATH="$(NEXTEST)/bin:$$PATH" cargo nextest show-config version >/dev/null 2>&1 || \
	  .ci/prebuilt-tool cargo-nextest $(NEXTEST_VERSION) $(NEXTEST) cargo-nextest --version || \
	  cargo install cargo-nextest --version $(NEXTEST_VERSION) --locked --root $(NEXTEST)

$(CARGO_DENY):
	@.ci/prebuilt-tool cargo-deny $(CARGO_DENY_VERSION) $(@:/bin/cargo-deny=) cargo-deny --version

$(PYTHON_INSTALLED): tests/requirements.txt
	@.ci/need python3 python3 python3 python
	@python3 -c 'import ensurepip' 2>/dev/null || .ci/need - python3-venv python3
	python3 -m venv $(PYTHON_TOOLS)
	$(PYTHON_TOOLS)/bin/pip install --quiet --requirement $<
	touch $@

$(CARGO_MUTANTS):
	cargo install cargo-mutants --version $(CARGO_MUTANTS_VERSION) --locked --root $(CACHE)/tools

# bindgen reads RocksDB's header with libclang; it looks in these places by itself.
LIBCLANG_PLACES := /usr/lib/llvm-*/lib/libclang*.so* /usr/lib*/libclang*.so* /usr/lib/*/libclang*.so* \
  /opt/homebrew/opt/llvm/lib/libclang.dylib /usr/local/opt/llvm/lib/libclang.dylib \
  /Library/Developer/CommandLineTools/usr/lib/libclang.dylib
libclang:
	@have() { [ -n "$${LIBCLANG_PATH:-}" ] || [ -n "$$(ls -d $(LIBCLANG_PLACES) 2>/dev/null | grep -v libclang-cpp)" ]; }; \
	command -v c++ >/dev/null && have && exit 0; \
	root() { if [ "$$(id -u)" = 0 ]; then "$$@"; elif sudo -n true 2>/dev/null; then sudo -n "$$@"; else return 1; fi; }; \
	if command -v apt-get >/dev/null; then wanted="apt-get install -y g++ libclang-dev"; root apt-get update && root $$wanted || true; \
	elif command -v dnf >/dev/null; then wanted="dnf install -y gcc-c++ clang-devel"; root $$wanted || true; \
	elif command -v brew >/dev/null; then wanted="brew install llvm"; $$wanted || true; \
	else wanted="install a C++ compiler and libclang"; fi; \
	command -v c++ >/dev/null && have && exit 0; \
	echo "A C++ compiler and libclang are needed to build RocksDB. As root: $$wanted" >&2; exit 1

# A test whose tool is missing is skipped, and fails where CI=true, so these targets only warn.
# Debian's packages also start servers where systemd runs; nothing here needs those.
prometheus:
	@.ci/need promtool prometheus golang-github-prometheus prometheus || true
	@.ci/need amtool prometheus-alertmanager golang-github-prometheus-alertmanager || true

chromium:
	@command -v chromium-browser >/dev/null || .ci/need chromium chromium chromium || true

# They validate stamped PDFs.
pdf-tools:
	@.ci/need pdfsig poppler-utils poppler-utils poppler || true
	@.ci/need qpdf qpdf qpdf qpdf || true

python-tools:
	@$(MAKE) --silent $(PYTHON_INSTALLED) || true

seaweedfs:
	@.ci/prebuilt-tool seaweedfs $(SEAWEEDFS_VERSION) $(SEAWEEDFS) weed version || true

# For the REST example.
curl:
	@.ci/need curl curl curl curl || true
	@.ci/need jq jq jq jq || true

grpcurl:
	@.ci/prebuilt-tool grpcurl $(GRPCURL_VERSION) $(GRPCURL) grpcurl -version || true

kubectl:
	@.ci/prebuilt-tool kubernetes-client $(KUBERNETES_VERSION) $(KUBERNETES_CLIENT) kubectl version --client || true

etcd:
	@.ci/prebuilt-tool etcd $(ETCD_VERSION) $(ETCD) etcd --version || true

# Debian keeps these programs outside the PATH, and also starts a server that nothing here needs.
postgres:
	@[ -n "$(BENCH_POSTGRES_BIN)$(wildcard /usr/lib/postgresql/*/bin/initdb)" ] || \
	  .ci/need initdb postgresql postgresql-server || true

kubernetes: kubectl etcd
	@.ci/prebuilt-tool kubernetes-helm $(HELM_VERSION) $(HELM) helm version || true
	@.ci/prebuilt-tool kubernetes-server $(KUBERNETES_VERSION) $(KUBERNETES_SERVER) kube-apiserver --version || true
	@.ci/prebuilt-tool coredns $(COREDNS_VERSION) $(COREDNS) coredns -version || true
	@.ci/prebuilt-tool cni-plugins $(CNI_VERSION) $(CNI) lib/cni/bridge || true
	@.ci/need openssl openssl openssl || true
	@.ci/need prometheus-pushgateway prometheus-pushgateway golang-github-prometheus-pushgateway || true

# Debian's packages also start a server where systemd runs; nothing here needs those.
.PHONY: balancers
balancers:
	@.ci/need haproxy haproxy haproxy haproxy || true
	@.ci/need nginx nginx nginx nginx || true
	@[ -n "$(wildcard /usr/lib*/nginx/modules/ngx_stream_module.so)" ] || .ci/need - libnginx-mod-stream nginx-mod-stream || true

# For network faults in namespaces, and for disk faults.
drill-tools: balancers
	@.ci/need ip iproute2 iproute || true
	@.ci/need nft nftables nftables || true
	@.ci/need mkfs.ext4 e2fsprogs e2fsprogs || true
