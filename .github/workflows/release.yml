name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

env:
  RUSTUP_TOOLCHAIN: "1.95.0"

jobs:
  test:
    uses: ./.github/workflows/ci.yml
    with:
      commands: '["make test-all", "make planted-bugs", "make upgrade-drill ROCKSDB=static"]'

  build:
    name: ${{ matrix.architecture }}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 180
    strategy:
      matrix:
        include:
          - { architecture: amd64, runner: ubuntu-24.04 }
          - { architecture: arm64, runner: ubuntu-24.04-arm }
    env:
      ARCHITECTURE: ${{ matrix.architecture }}
    steps:
      - uses: actions/checkout@v4
      - name: Check that the tag names this version
        run: |
          version=$(sed -n 's/^version = "\(.*\)"/\1/p' Cargo.toml)
          if [ "$GITHUB_REF_NAME" != "v$version" ]; then
            echo "The tag is $GITHUB_REF_NAME, but Cargo.toml has version $version." >&2
            exit 1
          fi
      - run: rustup toolchain install "$RUSTUP_TOOLCHAIN" --profile minimal
      # The Makefile downloads the manual's builder with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # The programs need C and C++ libraries as new as the builder's, so the builder is an old one.
      - name: Build the archives on Ubuntu 22.04
        run: |
          docker run --rm --volume "$PWD:/source" --workdir /source \
            --volume "$HOME/.cargo:/root/.cargo" --volume "$HOME/.rustup:/root/.rustup" \
            --volume "$(type -P micromamba):/usr/local/bin/micromamba" \
            --env RUSTUP_TOOLCHAIN --env DEBIAN_FRONTEND=noninteractive \
            ubuntu:22.04 bash -ec '
              apt-get update
              apt-get install -y --no-install-recommends ca-certificates git make
              git config --global --add safe.directory /source
              PATH=/root/.cargo/bin:$PATH make dist
            '
          sudo chown --recursive "$USER" .
      - run: cluster-config/containers/image.sh "stampede:$ARCHITECTURE" target/stampede
      - name: Try the archive and the image
        run: |
          mkdir target/unpacked
          tar --extract --strip-components 1 --file target/dist/stampede-*.tar.gz --directory target/unpacked
          target/unpacked/bin/stampede-chaos run smoke --fail-on any-unless-busy
          docker run --rm "stampede:$ARCHITECTURE" version
      - run: docker save "stampede:$ARCHITECTURE" | gzip >"target/dist/image-stampede-${GITHUB_REF_NAME#v}-$ARCHITECTURE.tar.gz"
      - name: Write the image's checksum
        working-directory: target/dist
        run: for image in image-stampede-*.tar.gz; do sha256sum "$image" >"$image.sha256"; done
      - uses: actions/upload-artifact@v4
        with:
          name: dist-${{ matrix.architecture }}
          path: target/dist/
          if-no-files-found: error

  publish:
    needs: [test, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - uses: actions/download-artifact@v4
        with:
          pattern: dist-*
          path: dist
          merge-multiple: true
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          GH_REPO: ${{ github.repository }}
        run: |
          changelog=$GITHUB_SERVER_URL/$GH_REPO/blob/$GITHUB_REF_NAME/CHANGELOG.md
          gh release create "$GITHUB_REF_NAME" --verify-tag --notes "See the [changelog]($changelog)." dist/*
