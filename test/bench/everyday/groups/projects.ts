import { CONSTANT, type Group, IN_CONSOLE, ON_MANAGER, rowsBy } from '../rows.ts';

const manager = rowsBy(ON_MANAGER);
const local = rowsBy(['manager']);
const page = rowsBy(IN_CONSOLE);

/** Compose does not watch containers after their start, so Shoal does not either. */
const DEPLOY = 'shoal deploy -y --observe 0s';
const UP = 'docker compose up -d';
const BESIDE_UP = { peer: UP };
const PROJECT_FUNCTIONS = `up() { if ours; then ${DEPLOY}; else ${UP} --build --remove-orphans; fi; }
  down() { if ours; then shoal stack ls -q | xargs -r shoal stack rm -y; else docker compose down; fi; }
  in_web() { if ours; then shoal exec -T web1 busybox "$@"; else docker compose exec -T web1 busybox "$@"; fi; }`;

const DEPLOYED = 'deployed';
const ALL_RUN = 'runs $N';
const IS_NEW = 'runs $N -f label=version=$TURN';

/** Services with one task each. `deployed` brings all of them up, unless they run. */
export const PROJECT: Group = {
  name: 'project',
  size: 1,
  unit: 'services',
  functions: `${PROJECT_FUNCTIONS}
    write() {
      { echo 'name: shop'; echo services:
        for at in $(seq $N); do
          echo "  web$at: {image: '$IMAGE', command: [obedient], labels: {version: '$1'},"
          echo "    deploy: {update_config: {monitor: 1ms}, rollback_config: {monitor: 1ms}}}"
        done
      } >compose.yaml
    }
    runs() { await "is \\$(running \${*:2}) $1"; }
    deployed() { if [ $(running) != $N ]; then up; if ours; then shoal start -y; fi; runs $N; fi; }
    starts() {
      for host in $(hosts); do docker -H $host ps -q | xargs -r docker -H $host inspect -f {{.State.StartedAt}}; done | sort
    }`,
  prepare: 'write 0',
  rows: [
    local('compose-up', UP, `${ALL_RUN}; docker compose down`, { before: 'down; runs 0' }),
    local('compose-down', 'docker compose down', 'runs 0', { before: `down; runs 0; ${UP}` }),
    local('deploy-first', DEPLOY, ALL_RUN, { ...BESIDE_UP, before: 'down' }),
    manager('deploy-unchanged', DEPLOY, 'starts | cmp - before', {
      ...BESIDE_UP,
      before: 'deployed; starts >before',
    }),
    manager('plan', 'shoal stack plan 2>&1', 'has web1; runs 0 -f label=version=$TURN', {
      peer: `${UP} --dry-run 2>&1`,
      before: 'deployed; write $TURN',
    }),
    manager('deploy-changed', DEPLOY, IS_NEW, { ...BESIDE_UP, before: 'deployed; write $TURN' }),
    local('rollback', 'shoal rollback -y', IS_NEW, {
      ...BESIDE_UP,
      before: 'write $TURN; up; write bad; up; write $TURN',
    }),
    manager('project-ps', 'shoal stack ps', 'names "web[0-9]+" $N', {
      peer: 'docker compose ps',
      before: DEPLOYED,
    }),
    local('stack-history', 'shoal stack history shop', 'has succeeded', { peer: false, before: DEPLOYED }),
    page('page-deployments', 'get /shoal/stacks/shop/deployments', 'has succeeded', {
      peer: false,
      before: DEPLOYED,
    }),
    manager('project-exec', 'shoal exec -T web1 busybox echo here', 'has here', {
      ...CONSTANT,
      peer: 'docker compose exec -T web1 busybox echo here',
      before: DEPLOYED,
    }),
    local('project-run', 'shoal run -T shop_web1 -- busybox echo here', 'has here', {
      ...CONSTANT,
      peer: 'docker compose run -T --rm web1 busybox echo here',
      before: DEPLOYED,
    }),
    local('project-restart', 'shoal restart -y', `${ALL_RUN}; is "$(starts | comm -12 - before)" ""`, {
      peer: 'docker compose restart',
      before: 'deployed; starts >before',
    }),
    local('project-stop', 'shoal stop -y', 'runs 0', { peer: 'docker compose stop', before: DEPLOYED }),
    local('project-start', 'shoal start -y', ALL_RUN, {
      peer: 'docker compose start',
      before: 'deployed; if ours; then shoal stop -y; else docker compose stop; fi',
    }),
    local('project-scale', 'shoal scale -y web1=2', 'runs $((N + 1)); down', {
      ...CONSTANT,
      peer: 'docker compose scale web1=2',
      before: DEPLOYED,
    }),
    local('stack-rm', 'shoal stack rm -y', 'runs 0', { peer: 'docker compose down', before: DEPLOYED }),
  ],
};

const BUILD = 'docker build -q -t built$TURN app';
const IS_BUILT = 'docker run --rm --network none built$TURN busybox cat /tree/turn | cmp - app/tree/turn';
const IS_DEPLOYED = 'is $(in_web cat /tree/turn) $TURN; is $(in_web find /tree -name "*.dat" | wc -l) $N';

/** A directory of sources, which is built or mounted. Compose only mounts it, so rsync adds the copy that a server needs. */
export const SOURCES: Group = {
  name: 'sources',
  size: 500,
  unit: 'files',
  input: 'tree',
  functions: `${PROJECT_FUNCTIONS}
    edit() { echo $TURN >app/tree/turn; }
    with() {
      echo "{name: shop, services: {web1: {$1, command: [obedient], deploy: {update_config: {monitor: 1ms}}}}}" >next.yaml
      if ! cmp -s next.yaml compose.yaml; then mv next.yaml compose.yaml; up; fi
    }
    built() { with 'build: app'; }
    mounted() {
      if ours; then from=app; else from=server; rsync -a --modify-window=-1 app/ server; fi
      with "image: '$IMAGE', volumes: ['./$from/tree:/tree:ro']"
    }`,
  prepare: `mkdir app; cp -a $IN/tree app; edit; printf 'FROM %s\\nCOPY tree /tree\\n' $IMAGE >app/Dockerfile`,
  rows: [
    manager('build-first', BUILD, IS_BUILT, { before: 'edit; docker builder prune -af' }),
    local('build-edited', BUILD, IS_BUILT, { before: `${BUILD}; edit` }),
    local('build-unchanged', BUILD, IS_BUILT, { before: 'docker build app' }),
    manager('deploy-build', DEPLOY, IS_DEPLOYED, { peer: `${UP} --build`, before: 'built; edit' }),
    manager('deploy-mount', DEPLOY, IS_DEPLOYED, {
      peer: `rsync -a --modify-window=-1 app/ server; ${UP}`,
      before: 'mounted; edit',
    }),
  ],
};

const RESTIC = 'restic -q -r repository -p password --cache-dir cache';

/** Shoal's commands stop and start the task, too. The peers only copy, without a network, and sync the copy. */
export const VOLUME: Group = {
  name: 'volume',
  size: 500,
  unit: 'files',
  input: 'tree',
  functions: `in_app() { shoal service exec -T app -- busybox "$@"; }
    ready() { await 'in_app test -e /ready'; }
    whole() { if ours; then ready; in_app find /data -name '*.dat'; else find copy -name '*.dat'; fi | is $(wc -l) $N; }
    owner() { shoal volume inspect data | grep -m 1 -oP '"Node": "\\K[^"]+'; }
    backups() { if ours; then shoal volume backups -q data; else ls repository/snapshots; fi | wc -l; }`,
  prepare: `echo password >password; mkdir repository
    if ours; then
      docker secret create password password
      labels=volume-label=shoal.backup.repository=$PWD/repository,volume-label=shoal.backup.password-secret=password
      docker service create -d --no-resolve-image --name app --mount type=bind,src=$IN,dst=/in,ro \\
        --mount src=data,dst=/data,$labels --update-monitor 1ms $IMAGE \\
        sh -c '[ -e /data/tree ] || busybox cp -a /in/tree /data; : >/ready; exec obedient'
      ready; shoal volume backup data
    else
      ${RESTIC} init; ${RESTIC} backup $IN/tree
    fi`,
  rows: [
    local('volume-backup', 'shoal volume backup data', 'is $(backups) $((BACKUPS + 1))', {
      peer: `${RESTIC} backup $IN/tree`,
      before: 'keep BACKUPS $(backups)',
    }),
    local('volume-restore', 'shoal volume restore -y data', 'whole', {
      peer: `${RESTIC} restore latest --target copy; sync -f copy`,
      before: 'if ours; then ready; in_app rm /data/tree/0/f0.dat; else rm -rf copy; fi',
    }),
    local('volume-move', 'shoal volume move data', 'whole; if ours; then [ $(owner) != $OWNER ]; fi', {
      peer: 'rsync -aHAXS $IN/tree copy; sync -f copy',
      before: 'if ours; then keep OWNER $(owner); else rm -rf copy; fi',
    }),
    manager('shoal-volume-ls', 'shoal volume ls', 'has data', { ...CONSTANT, peer: false }),
    local('volume-backups', 'shoal volume backups -q data', 'test -s out', {
      ...CONSTANT,
      peer: 'restic -r repository -p password --cache-dir cache snapshots',
    }),
    page('page-volumes', 'get /shoal/volumes', 'has data', { ...CONSTANT, peer: false }),
  ],
};
