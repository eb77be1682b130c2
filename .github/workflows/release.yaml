# Builds and tests the artefacts of a tag, and attaches them to a draft release. A maintainer publishes the draft.
name: Release

on:
  push:
    tags: ["v*"]

permissions:
  contents: read

jobs:
  linux:
    strategy:
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 120
    # The tests install Debian 12 packages, create network namespaces and mount small file systems.
    container:
      image: rust:1.100-bookworm
      options: --privileged
    env:
      ROTABASE: target/portable/build/release/rotabase
    steps:
      - uses: actions/checkout@v7
      - name: Compare the tag with the version
        run: grep -x "version = \"${GITHUB_REF_NAME#v}\"" Cargo.toml && grep -x "## ${GITHUB_REF_NAME#v}" CHANGELOG.md
      - uses: mamba-org/setup-micromamba@v3
      - uses: taiki-e/install-action@nextest
      - run: apt-get update && apt-get install --yes clang libclang-dev python3-venv
      - run: ROTABASE_COMMIT=$GITHUB_SHA packaging/build-portable
      - name: Run the black-box tests, which open the released fixtures
        run: scripts/test.sh --slow --filterset 'package(rotabase-tests)'
      - run: .ci/wheel "$ROTABASE" dist
      - name: Make the Debian package from the archive's binary, which has no search path of the build
        run: |
          tar --extract --file dist/*.tar.gz --strip-components 1 --one-top-level=archive
          packaging/debian/build archive/bin/rotabase dist
      - uses: actions/upload-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: dist/rotabase*

  image:
    needs: linux
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: dist
          merge-multiple: true
      - run: docker build -f packaging/container/Containerfile -t rotabase .
      - run: docker run --rm --volume "$PWD/tests/data/ssim:/ssim:ro" rotabase check /ssim/example_local.ssim

  # This job only shows whether Rotabase builds and runs on macOS. The release does not depend on it.
  macos:
    runs-on: macos-15
    timeout-minutes: 120
    steps:
      - uses: actions/checkout@v7
      - run: cargo build --locked --bin rotabase
      - run: target/debug/rotabase check tests/data/ssim/example_local.ssim

  attach:
    needs: linux
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/download-artifact@v8
        with:
          path: dist
          merge-multiple: true
      - run: cd dist && sha256sum -- rotabase* > SHA256SUMS
      - run: awk -v heading="## ${GITHUB_REF_NAME#v}" '/^## / { wanted = $0 == heading; next } wanted' CHANGELOG.md > notes.md
      - run: gh release create "$GITHUB_REF_NAME" --draft --verify-tag --notes-file notes.md dist/*
