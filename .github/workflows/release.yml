# Drafts a release for a tag. CONTRIBUTING.md has the steps before and after.
name: Release
on:
  push:
    tags: ['v*']
permissions:
  contents: read

jobs:
  check:
    uses: ./.github/workflows/check.yml

  draft:
    needs: check
    runs-on: ubuntu-24.04
    # The archives contain Debian's programs.
    container: node:26-bookworm
    timeout-minutes: 30
    permissions:
      contents: write
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends gh
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - name: Check that the tag matches the version in package.json
        run: test "$GITHUB_REF_NAME" = "v$(node -p 'require("./package.json").version')"
      - run: npm run release
      - run: gh release create "$GITHUB_REF_NAME" dist/release/* --draft --verify-tag --notes 'See CHANGELOG.md.'
        env:
          GH_REPO: ${{ github.repository }}
          GH_TOKEN: ${{ github.token }}
