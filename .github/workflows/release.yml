# For a version's tag: builds the packages, tries them, and attaches them to the release.
# See Sources/Development/Packaging.md.
name: Release

on:
  push:
    tags: ["[0-9]+.[0-9]+.[0-9]+"]

permissions:
  contents: read

jobs:
  build:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    # Debian 12, so that the program starts with glibc 2.34.
    container: swift:6.3.1-bookworm
    timeout-minutes: 180
    steps:
      - uses: actions/checkout@v5
      # The clone belongs to the runner's user, and the container runs as root.
      - run: git config --global --add safe.directory "$PWD"
      - run: tools/release-steps/build "$GITHUB_REF_NAME" /tmp/packages
      - uses: actions/upload-artifact@v6
        with:
          name: ${{ matrix.runner }}
          path: /tmp/packages
          if-no-files-found: error

  try:
    needs: build
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          name: ${{ matrix.runner }}
          path: packages
      - run: tools/release-steps/try --on-this-machine packages

  publish:
    needs: try
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          path: packages
          merge-multiple: true
      - run: tools/release-steps/publish "$GITHUB_REF_NAME" packages
        env:
          GH_TOKEN: ${{ github.token }}
