# Runs the release check, and drafts a release for a tag. CONTRIBUTING.md has the steps before and after.
name: Release
on:
  push:
    tags: ['v*']
  workflow_dispatch:
permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/check.yml

  shard:
    runs-on: ubuntu-24.04
    # The tests make the files of a release, which needs Debian. They also create namespaces and cgroups.
    container:
      image: node:26-bookworm
      options: --privileged --cgroupns=host --init
      # The container's own overlayfs cannot hold the layers of other containers.
      volumes: [/tmp, /var/tmp, /var/lib/shoal]
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6, 7, 8]
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of upgrades check out earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - name: Let root use the runner's checkout
        run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: mamba-org/setup-micromamba@v3
        with:
          init-shell: none
      - run: npm run test:release -- --shard ${{ matrix.shard }}/${{ strategy.job-total }}

  draft:
    if: github.event_name == 'push'
    needs: [check, shard]
    runs-on: ubuntu-24.04
    # The archives contain Debian's programs.
    container: node:26-bookworm
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends gh
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - name: Check that the tag matches the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run release
      - run: gh release create "$GITHUB_REF_NAME" dist/release/* --draft --verify-tag --notes 'See CHANGELOG.md.'
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
