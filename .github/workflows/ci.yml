name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 19 * * *" # 02:17 in Jakarta
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    name: ${{ matrix.command }}
    runs-on: ubuntu-24.04
    timeout-minutes: 180
    strategy:
      fail-fast: false
      matrix:
        # Every change runs .ci/run. The rest runs nightly, or when started by hand.
        command: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '[".ci/run"]' || '["make drills", "make simulation", "make install-check", "make msrv", "make advisories"]') }}
    env:
      # Pinned, because each Rust release brings new clippy warnings.
      RUSTUP_TOOLCHAIN: "1.95.0"
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # `cargo install --git` needs a complete clone
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      # With micromamba on the PATH, the Makefile downloads SeaweedFS, and RocksDB instead of compiling it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/stampede
            ~/.cargo/registry
          key: ${{ matrix.command }}-${{ env.RUSTUP_TOOLCHAIN }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', 'Makefile') }}
          restore-keys: ${{ matrix.command }}-${{ env.RUSTUP_TOOLCHAIN }}-
      # Faults of disks, networks and control groups need root.
      - name: ${{ matrix.command }}
        env:
          COMMAND: ${{ matrix.command }}
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" "CARGO_TARGET_DIR=$HOME/.cache/stampede/target" bash -c "$COMMAND"
      - name: Hand the files back to the runner
        if: always()
        run: sudo chown --recursive "$USER" . ~/.cache ~/.cargo
      - name: Keep the verdicts and reports
        if: always() && matrix.command == 'make drills'
        uses: actions/upload-artifact@v4
        with:
          name: drills
          path: |
            target/drills/*/*.json
            target/drills/*/junit.xml
            target/drills/*/report.html
            target/drills/*/nodes/*/stderr.log
