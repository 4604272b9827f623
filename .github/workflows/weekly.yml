# Finds out whether a new installation still works, and whether muster's versions of other programs are overtaken.
# See Sources/Development/Packaging.md.
name: Weekly

on:
  schedule:
    - cron: "23 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  packages:
    uses: ./.github/workflows/packages.yml

  pins:
    needs: packages
    # After a failed trial, this may name the file that has gone.
    if: ${{ !cancelled() }}
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          name: ubuntu-24.04
          path: packages
      - run: dpkg-deb --extract packages/muster_*_amd64.deb unpacked
      - run: unpacked/usr/bin/muster version --pins -o json >pins.json
      # muster may stay with a minor release on purpose, so a newer one is only a warning.
      - run: |
          code=0
          tools/release/check-pins --table pins.json || code=$?
          if [ "$code" != 4 ]; then exit "$code"; fi
          echo "::warning::A pinned program has a newer minor release. This job's log names it."
