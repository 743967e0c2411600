name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 19 * * *" # 02:17 in Jakarta
  workflow_dispatch:
  workflow_call:
    inputs:
      commands:
        description: The commands to run, as a JSON list
        type: string
        required: true

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  run:
    name: ${{ matrix.command }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    strategy:
      fail-fast: false
      matrix:
        # A release names its commands, and every change runs .ci/run. The rest runs nightly, or
        # when started by hand.
        # Plain `cargo test` skips some tests. `CI` is cleared, because it makes a skip a failure.
        command: >-
          ${{ fromJSON(inputs.commands
          || ((github.event_name == 'push' || github.event_name == 'pull_request') && '[".ci/run"]')
          || '["make test-all", "make planted-bugs", "make simulated-bugs",
          "make drills", "make explore", "make simulation", "make upgrade-drill",
          "make regression-drills",
          "make installer-test", "make install-check", "make msrv", "make advisories",
          "make setup && CI= cargo test --locked"]') }}
    env:
      # Pinned, because each Rust release brings new clippy warnings.
      RUSTUP_TOOLCHAIN: "1.95.0"
      RUNS_DRILLS: ${{ contains(matrix.command, 'drill') || matrix.command == 'make explore' || matrix.command == 'make planted-bugs' }}
    steps:
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # for the count of commits, the earlier releases and `cargo install --git`
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal --component clippy,rustfmt
      # With micromamba on the PATH, make downloads SeaweedFS, and RocksDB instead of compiling it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/stampede
            ~/.cargo/registry
          key: ${{ matrix.command }}-${{ env.RUSTUP_TOOLCHAIN }}-${{ hashFiles('Cargo.lock', 'Cargo.toml', '.ci/versions.env') }}
          restore-keys: ${{ matrix.command }}-${{ env.RUSTUP_TOOLCHAIN }}-
      # A thousand seeds belong to each run of the workflow, and a second attempt repeats them.
      - name: Choose new seeds
        if: matrix.command == 'make drills' || matrix.command == 'make simulation'
        run: echo "FIRST_SEED=${GITHUB_RUN_NUMBER}000" | tee --append "$GITHUB_ENV"
      # Faults of disks, networks and control groups need root.
      - name: ${{ matrix.command }}
        env:
          COMMAND: ${{ matrix.command }}
        run: sudo --preserve-env env "PATH=$PATH" "HOME=$HOME" "CARGO_TARGET_DIR=$HOME/.cache/stampede/target" bash -c "$COMMAND"
      - name: Hand the files back to the runner
        if: always()
        run: sudo chown --recursive "$USER" . ~/.cache ~/.cargo
      - name: Keep the verdicts and reports
        if: always() && env.RUNS_DRILLS == 'true'
        uses: actions/upload-artifact@v4
        with:
          name: reports of ${{ matrix.command }}
          path: |
            target/drills/*.json
            target/drills/*/*.json
            target/drills/*/junit.xml
            target/drills/*/report.html
            target/drills/*/nodes/*/stderr.log
      # tar keeps the disk images sparse, which the upload would not.
      - name: Pack the whole folder of each run that did not hold
        if: (failure() || cancelled()) && env.RUNS_DRILLS == 'true'
        run: |
          shopt -s nullglob
          mkdir -p target/failed
          for folder in target/drills/*/; do
            if ! jq --exit-status '.exit == 0' "$folder/run.json" > /dev/null 2>&1; then
              tar --create --sparse --gzip --file "target/failed/$(basename "$folder").tar.gz" "$folder"
            fi
          done
      - name: Keep those folders
        if: failure() || cancelled()
        uses: actions/upload-artifact@v4
        with:
          name: failed-runs-${{ strategy.job-index }}
          path: target/failed/
          if-no-files-found: ignore
