# Every target installs what it needs. Start with `make drill` and `make test`; `make help` lists the
# rest, and docs/development.md explains the profiles and where RocksDB comes from.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c

CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/stampede
CARGO_TARGET_DIR ?= $(CURDIR)/target
export CARGO_TARGET_DIR
# The revision that `stampede version` and a drill report. Tests are built without it, because each
# commit would recompile both crates.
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
ROCKSDB_COMPILED := $(ROCKSDB_DIR)/librocksdb.a
# Holds the folder of the library that all other builds link: prebuilt if possible, else compiled.
ROCKSDB_CHOICE := $(ROCKSDB_DIR)/lib-dir
CARGO := ROCKSDB_LIB_DIR="$$(cat $(ROCKSDB_CHOICE))" cargo
CARGO_DRILL := $(WITH_REVISION) $(CARGO)
CARGO_RELEASE := $(WITH_REVISION) ROCKSDB_LIB_DIR=$(ROCKSDB_DIR) ROCKSDB_STATIC=1 cargo
# Every build but a release answers drills from within; one set of features, so that no target rebuilds what another built.
FEATURES := --features drill-controls
# What a release has: no feature, and none of our own assertions. Of the dependencies nothing is built anew.
AS_IN_A_RELEASE := --config profile.dev.debug-assertions=false

CARGO_DENY_VERSION := 0.20.2
CARGO_DENY := $(CACHE)/tools/bin/cargo-deny
CARGO_MUTANTS_VERSION := 27.1.0
CARGO_MUTANTS := $(CACHE)/tools/bin/cargo-mutants

SCENARIO ?= chaos/scenarios/casn2024-leader-kill.toml
DRILL_ARGS ?=
DEMO_ARGS ?=
BENCH ?=
MUTANTS ?= chaos/src/checks/**
ARGS ?= --help
IMAGE ?= stampede
# Has every planted bug; each is picked by its number (src/planted.rs).
PLANTED := $(CARGO_TARGET_DIR)/stampede-with-planted-bugs
# All but 11 and 12, which live in transport, and 16, which has a test of its own.
SIMULATED_BUGS := 1 2 3 4 5 6 7 8 9 10 13 14 15

.PHONY: help drill soak drills test demo cargo verify fix bench planted-bugs kill-matrix simulated-bugs mutants report-check build release image setup libclang prometheus

help: ## Show this list
	@sed -n 's/^\([a-z-]*\):.*## \(.*\)/  make \1\t\2/p' $(MAKEFILE_LIST) | expand -t 22

# make itself ends with 2 whenever a recipe fails: the last line of the drill says its own code.
drill: build ## Rush three real nodes, kill their leaders, judge what is left (SCENARIO=file DRILL_ARGS="--seed 7"); make ends with 2 unless it held
	$(BIN)/stampede-chaos run $(SCENARIO) $(DRILL_ARGS)

soak: build ## Half an hour of an ordinary day with a fault every thirty seconds (DRILL_ARGS="--seed 7")
	$(BIN)/stampede-chaos run chaos/scenarios/soak.toml $(DRILL_ARGS)

drills: build ## Run every scenario but the soak with three seeds, within ninety minutes on two cores; make ends with 2 unless all held
	$(BIN)/stampede-chaos suite

test: setup prometheus ## Run every test
	$(CARGO) test --locked --workspace $(FEATURES) --no-fail-fast

demo: build ## Three nodes on this machine until Ctrl-C, with what to try (DEMO_ARGS="--port-base 8700")
	$(BIN)/stampede demo $(DEMO_ARGS)

cargo: setup ## Any cargo command, with what it needs (ARGS="test --locked --test domain")
	$(CARGO) $(ARGS)

verify: setup $(CARGO_DENY) ## Check format, lints, docs, licences; writes nothing to the tree
	cargo fmt --all --check
	$(CARGO) clippy --locked --workspace --all-targets $(FEATURES) -- -D warnings
	$(CARGO) check --locked --bins $(AS_IN_A_RELEASE)
	RUSTDOCFLAGS="-D warnings" $(CARGO) doc --locked --workspace $(FEATURES) --no-deps
	$(CARGO) test --locked --workspace $(FEATURES) --test tidy
	$(CARGO_DENY) check bans licenses sources

fix: setup ## Format, and apply what clippy can fix by itself
	cargo fmt --all
	$(CARGO) clippy --workspace --all-targets $(FEATURES) --fix --allow-dirty --allow-staged

bench: build ## Measure orders/s, failover and drill figures on this machine (BENCH="overload rolling": these parts alone)
	$(CARGO_DRILL) bench --locked --profile dev --workspace $(FEATURES) --bench cluster -- $(BENCH)
	$(if $(BENCH),,$(CARGO_DRILL) bench --locked --profile dev --workspace $(FEATURES) --bench judge)

planted-bugs: planted ## Show that the drill finds every planted bug, and nothing in clean runs
	$(BIN)/stampede-chaos planted-bugs --planted-binary $(PLANTED)

kill-matrix: planted ## Find every planted bug three times, and write the table of it into chaos/README.md
	$(BIN)/stampede-chaos planted-bugs --planted-binary $(PLANTED) --finds 3 --clean-runs 0 --table chaos/README.md

simulated-bugs: setup ## Show that simulation finds every planted bug that it can meet
	@for bug in $(SIMULATED_BUGS); do \
	  STAMPEDE_PLANTED_BUG=$$bug $(CARGO) test --locked --quiet $(FEATURES),planted-bugs --test simulation \
	    the_planted_bug_is_found_by_name || exit; \
	done
	@{ STAMPEDE_PLANTED_BUG=16 $(CARGO) test --locked $(FEATURES),planted-bugs --test simulation \
	  a_leader_whose_disk_stalls_steps_down || true; } | grep 'steps_down \.\.\. FAILED' && echo "as it must with planted bug 16"

.PHONY: planted
planted: setup
	$(CARGO_DRILL) build --locked --workspace --bin stampede $(FEATURES),planted-bugs
	ln -f $(BUILT)/stampede $(PLANTED)
	$(MAKE) build

mutants: $(CARGO_MUTANTS) ## Change the checks in every small way and see that tests notice; many hours for all (MUTANTS=chaos/src/checks/reach.rs)
	CARGO_TARGET_DIR=$(CARGO_TARGET_DIR)/mutants $(CARGO_MUTANTS) mutants --package stampede-chaos --file '$(MUTANTS)' --output $(CARGO_TARGET_DIR)

report-check: ## Read, zoom and picture the drill's report in a headless Chromium, which must be there (CHROMIUM=program)
	cargo test --locked --package stampede-chaos --test report_in_browser -- --nocapture

build: setup ## Build stampede and stampede-chaos, and say where they are
	$(CARGO_DRILL) build --locked --workspace --bins $(FEATURES)
	@mkdir -p $(BIN) && ln -f $(BUILT)/stampede $(BUILT)/stampede-chaos $(BIN)/
	@echo "The commands are in $(BIN): export PATH=$(BIN):\$$PATH"

# For the machines of a cluster, and for the image.
PROGRAM := $(CARGO_TARGET_DIR)/stampede
release: setup ## Build stampede for real use: without what drills do to a node from within
	$(CARGO) build --locked --bin stampede $(AS_IN_A_RELEASE)
	cp $(BIN)/stampede $(PROGRAM)
	@echo "The program is $(PROGRAM)"

image: release ## Put it into a container image, with a Docker engine and without a registry (IMAGE=name:tag)
	cluster-config/containers/image.sh $(IMAGE) $(PROGRAM)

setup: libclang $(ROCKSDB_CHOICE)

$(ROCKSDB_CHOICE): | libclang
	@mkdir -p $(ROCKSDB_DIR)
	@if .ci/prebuilt-rocksdb $(lastword $(subst +, ,$(ROCKSDB_VERSION))) $(ROCKSDB_DIR)/prebuilt; then \
	  echo "Using the prebuilt RocksDB in $(ROCKSDB_DIR)/prebuilt."; echo $(ROCKSDB_DIR)/prebuilt/lib > $@; \
	else $(MAKE) $(ROCKSDB_COMPILED); echo $(ROCKSDB_DIR) > $@; fi

$(ROCKSDB_COMPILED): | libclang
	@echo "Compiling RocksDB, once: about twenty minutes on two cores. It is kept in $(ROCKSDB_DIR)."
	env -u ROCKSDB_LIB_DIR CARGO_TARGET_DIR=$(ROCKSDB_DIR)/build cargo build --locked --release -p librocksdb-sys
	cp "$$(find $(ROCKSDB_DIR)/build -name librocksdb.a | head -1)" $@.partial
	mv $@.partial $@
	rm -rf $(ROCKSDB_DIR)/build

$(CARGO_DENY):
	cargo install cargo-deny --version $(CARGO_DENY_VERSION) --locked --root $(CACHE)/tools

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

# Rules and alerts are tested by promtool, and against a Prometheus that runs. Without both, those tests say that they show nothing,
# and fail where CI=true. Debian's package also starts a server of its own where systemd runs; nothing here needs that one.
prometheus:
	@have() { command -v promtool >/dev/null && command -v prometheus >/dev/null; }; \
	have && exit 0; \
	root() { if [ "$$(id -u)" = 0 ]; then "$$@"; elif sudo -n true 2>/dev/null; then sudo -n "$$@"; else return 1; fi; }; \
	if command -v apt-get >/dev/null; then wanted="apt-get install -y --no-install-recommends prometheus"; \
	  root apt-get update && root $$wanted || true; \
	elif command -v dnf >/dev/null; then wanted="dnf install -y golang-github-prometheus"; root $$wanted || true; \
	elif command -v brew >/dev/null; then wanted="brew install prometheus"; $$wanted || true; \
	else wanted="install prometheus and promtool"; fi; \
	have || echo "Tests of rules and alerts show nothing here without Prometheus. As root: $$wanted" >&2
