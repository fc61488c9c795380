# For .github/workflows/deploy.yml. Deploys main after its tests, and gives each pull request a preview. See docs/guides/ci.md.
name: Deploy
on:
  push:
    branches: [main]
  pull_request:
    types: [opened, synchronize, reopened, closed]
permissions:
  contents: read
# One run at a time for each stack.
concurrency: deploy-${{ github.event.number || 'main' }}
defaults:
  run:
    shell: bash
env:
  SHOAL_CLUSTER: cluster.example.com
  SHOAL_FINGERPRINT: FINGERPRINT
  STACK: shop

jobs:
  test:
    runs-on: ubuntu-24.04
    steps:
      - uses: actions/checkout@v7
      - name: Test
        if: github.event.action != 'closed'
        run: make test

  deploy:
    needs: test
    # A fork's code must not be built on the cluster.
    if: github.event_name == 'push' || github.event.pull_request.head.repo.full_name == github.repository
    runs-on: ubuntu-24.04
    permissions:
      contents: read
      id-token: write
    environment:
      name: ${{ github.event_name == 'push' && 'production' || 'preview' }}
      url: ${{ steps.deploy.outputs.url }}
    env:
      # Empty for a push. A branch can have any name, so it reaches the shell only as a variable.
      BRANCH: ${{ github.head_ref }}
    steps:
      - uses: actions/checkout@v7
      - uses: actions/setup-node@v7
        with:
          node-version: 26
      - name: Install
        run: |
          cd "$RUNNER_TEMP"
          curl -fsSk "https://$SHOAL_CLUSTER:2443/authority.der" -o authority.der
          echo "$SHOAL_FINGERPRINT  authority.der" | sha256sum -c
          openssl x509 -inform der -in authority.der -out authority.pem
          curl -fsS --cacert authority.pem "https://$SHOAL_CLUSTER:2443/shoal.tgz" -o shoal.tgz
          npm install -g ./shoal.tgz
      - name: Log in
        run: shoal login "$SHOAL_CLUSTER" --ci --rule "$STACK-ci${BRANCH:+-previews}"
      # A preview gets only files that Git tracks, and needs secrets of its own in compose.preview.yaml. See docs/guides/previews.md.
      - name: Deploy
        id: deploy
        if: github.event.action != 'closed'
        run: |
          { shoal deploy "$STACK" ${BRANCH:+"--preview=$BRANCH"} --json >"$RUNNER_TEMP/result.json"; } 2>&1 | tee "$RUNNER_TEMP/log"
          echo "url=$(jq -r '.URL // ""' "$RUNNER_TEMP/result.json")" >>"$GITHUB_OUTPUT"
      - name: Summary
        if: always() && steps.deploy.outcome != 'skipped'
        run: sed 's/^/    /' "$RUNNER_TEMP/log" >>"$GITHUB_STEP_SUMMARY"
      - name: Remove
        if: github.event.action == 'closed'
        run: shoal stack rm "$STACK" --preview="$BRANCH"
