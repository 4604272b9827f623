# For a version's tag: builds the packages, tries them, attaches them to the release, and publishes the manual's site.
# Started by hand, it publishes only on request. See Sources/Development/Packaging.md.
name: Release

on:
  push:
    tags: ["[0-9]+.[0-9]+.[0-9]+"]
  workflow_dispatch:
    inputs:
      publish:
        description: Attach the packages to the release. Start the workflow from the version's tag for that
        type: boolean
        default: false

permissions:
  contents: read

jobs:
  packages:
    uses: ./.github/workflows/packages.yml
    with:
      # A request to publish from a branch fails before the build.
      tag: ${{ (github.event_name == 'push' || inputs.publish) && github.ref_name || '' }}

  publish:
    needs: packages
    if: github.event_name == 'push' || inputs.publish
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

  site:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v5
      - run: tools/site
      - uses: actions/upload-pages-artifact@v4
        with:
          path: .build/site
      - id: deploy
        uses: actions/deploy-pages@v4
