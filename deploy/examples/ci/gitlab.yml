# For .gitlab-ci.yml, GitLab 16 or later. Deploys main after its tests, and gives each merge request a preview. See docs/guides/ci.md.
stages: [test, deploy]
workflow:
  rules:
    - if: $CI_COMMIT_BRANCH == "main"
    # A fork's code must not be built on the cluster.
    - if: $CI_MERGE_REQUEST_SOURCE_PROJECT_ID == $CI_PROJECT_ID
variables:
  SHOAL_CLUSTER: cluster.example.com
  SHOAL_FINGERPRINT: FINGERPRINT
  STACK: shop

test:
  stage: test
  script: make test

.shoal:
  stage: deploy
  image: node:26-trixie
  id_tokens:
    SHOAL_ID_TOKEN:
      aud: shoal:cluster.example.com
  before_script:
    - apt-get update && apt-get install -y --no-install-recommends docker-cli docker-compose docker-buildx jq
    - |
      (
        cd "$(mktemp -d)"
        curl -fsSk "https://$SHOAL_CLUSTER:2443/authority.der" -o authority.der
        echo "$SHOAL_FINGERPRINT  authority.der" | sha256sum -c
        openssl x509 -inform der -in authority.der -out authority.pem
        curl -fsS --cacert authority.pem "https://$SHOAL_CLUSTER:2443/shoal.tgz" -o shoal.tgz
        npm install -g ./shoal.tgz
      )
    - shoal login "$SHOAL_CLUSTER" --ci --rule "$STACK-ci${CI_MERGE_REQUEST_IID:+-previews}"

.deploy:
  extends: .shoal
  script:
    # A branch can have any name, so it stays in quotes. The files are written last, outside the context of the builds.
    - branch=${CI_MERGE_REQUEST_SOURCE_BRANCH_NAME:-} out=$(mktemp -d) status=0
    - '{ shoal deploy "$STACK" ${branch:+"--preview=$branch"} --json >"$out/result.json"; } 2>&1 | tee "$out/log" || status=$?'
    - cp "$out/log" plan.txt
    - echo "URL=$(jq -r '.URL // ""' "$out/result.json")" >deploy.env
    - exit "$status"
  artifacts:
    when: always
    expose_as: plan
    paths: [plan.txt]
    reports:
      dotenv: deploy.env

production:
  extends: .deploy
  rules:
    - if: $CI_COMMIT_BRANCH == "main"
  resource_group: production
  environment:
    name: production
    url: $URL

# A preview gets only files that Git tracks, and needs secrets of its own in compose.preview.yaml. See docs/guides/previews.md.
preview:
  extends: .deploy
  rules:
    - if: $CI_MERGE_REQUEST_IID
  resource_group: preview-$CI_MERGE_REQUEST_IID
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    url: $URL
    on_stop: remove

# GitLab runs it when the merge request is merged or closed. The branch may be gone by then.
remove:
  extends: .shoal
  rules:
    - if: $CI_MERGE_REQUEST_IID
      when: manual
      allow_failure: true
  needs: []
  resource_group: preview-$CI_MERGE_REQUEST_IID
  variables:
    GIT_STRATEGY: none
  environment:
    name: preview/$CI_MERGE_REQUEST_IID
    action: stop
  script:
    - shoal stack rm "$STACK" --preview="$CI_MERGE_REQUEST_SOURCE_BRANCH_NAME"
