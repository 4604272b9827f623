# For a version's tag: builds the packages, tries and signs them, and attaches them to the release. Then it publishes the
# site, with the manual, the apt repository and install.sh.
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
    environment: release
    steps:
      - uses: actions/checkout@v5
      - uses: actions/download-artifact@v7
        with:
          pattern: ubuntu-*
          path: packages
          merge-multiple: true
      - run: tools/release/sign packages
        env:
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
      - run: tools/release/publish "$GITHUB_REF_NAME" packages
        env:
          GH_TOKEN: ${{ github.token }}

  repository:
    needs: publish
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: read
      pages: read
    environment: release
    outputs:
      address: ${{ steps.pages.outputs.base_url }}
    steps:
      - uses: actions/checkout@v5
      - id: pages
        uses: actions/configure-pages@v6
      - run: tools/release/gather releases
        env:
          GH_TOKEN: ${{ github.token }}
      - run: tools/release/repository "$ADDRESS" releases repository
        env:
          ADDRESS: ${{ steps.pages.outputs.base_url }}
          SIGNING_KEY: ${{ secrets.SIGNING_KEY }}
      - uses: actions/upload-artifact@v6
        with:
          name: repository
          path: repository
          if-no-files-found: error
          overwrite: true

  # A job of its own, so that nothing from PyPI runs on a machine that has the key.
  site:
    needs: repository
    runs-on: ubuntu-24.04
    timeout-minutes: 25
    permissions:
      contents: read
      pages: write
      id-token: write
    environment:
      name: github-pages
      url: ${{ steps.deploy.outputs.page_url }}
    steps:
      - uses: actions/checkout@v5
      - run: tools/site --address "$ADDRESS"
        env:
          ADDRESS: ${{ needs.repository.outputs.address }}
      - uses: actions/download-artifact@v7
        with:
          name: repository
          path: .build/site
      - uses: actions/upload-pages-artifact@v5
        with:
          path: .build/site
      - id: deploy
        uses: actions/deploy-pages@v5
      # Pages serves only the first deployment of a commit from a tag, and reports a later one as a success.
      - run: |
          for _ in $(seq 60); do
            if curl -fsS "$ADDRESS/install.sh?$GITHUB_RUN_ID-$SECONDS" | cmp -s - .build/site/install.sh; then exit 0; fi
            sleep 10
          done
          echo "::error::Pages serves an earlier site. To publish another one, tag a new version."
          exit 1
        env:
          ADDRESS: ${{ needs.repository.outputs.address }}
