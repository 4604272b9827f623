# Builds the packages, and tries them with the real programs and images. The other workflows call this one.
# See Sources/Development/Packaging.md.
name: Packages

on:
  workflow_call:
    inputs:
      tag:
        description: If it is not empty, the sources must have this version
        type: string
        default: ""

permissions:
  contents: read

jobs:
  # One job, so that both architectures get the same patch of Kubernetes.
  digests:
    runs-on: ubuntu-24.04
    container: swift:6.3.1-bookworm
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
      - run: git config --global --add safe.directory "$PWD"
      - run: tools/release/pin-digests
      - uses: actions/upload-artifact@v6
        with:
          name: digests
          path: Sources/Features/Software/Views/Pin+Digests.swift
          if-no-files-found: error

  build:
    needs: digests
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
      - uses: actions/download-artifact@v7
        with:
          name: digests
          path: Sources/Features/Software/Views
      - run: tools/release/build "$TAG" /tmp/packages
        env:
          TAG: ${{ inputs.tag }}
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
        include:
          - {runner: ubuntu-24.04, builder: ubuntu-24.04}
          - {runner: ubuntu-24.04-arm, builder: ubuntu-24.04-arm}
          - {runner: ubuntu-26.04, builder: ubuntu-24.04}
          - {runner: ubuntu-26.04-arm, builder: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          name: ${{ matrix.builder }}
          path: packages
      - run: tools/release/try --on-this-machine packages
