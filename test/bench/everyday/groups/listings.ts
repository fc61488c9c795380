import { CONSTANT, type Group, IN_CONSOLE, ON_MANAGER, type Row, rowsBy } from '../rows.ts';

const manager = rowsBy(ON_MANAGER);
const local = rowsBy(['manager']);
const page = rowsBy(IN_CONSOLE);

/** Returns the rows of a command that both clients have. */
function inBothClients(name: string, words: string, check: string, details = {}): Row[] {
  return [
    manager(name, `docker ${words}`, check, details),
    manager(`shoal-${name}`, `shoal ${words}`, check, { ...details, peer: `docker ${words}` }),
  ];
}

const BOXES = 'names "box-[0-9]+" $N';
const VOLUMES = 'names "data-[0-9]+" $N';
const SPARE = { ...CONSTANT, before: 'docker create --name spare$TURN $IMAGE obedient' };
const SPARE_RUNS = { ...CONSTANT, before: 'docker run -d --name spare$TURN $IMAGE obedient' };

/** Stopped containers with a volume each, as many tags, a tenth as many networks, and one container that runs. */
export const OBJECTS: Group = {
  name: 'objects',
  size: 20,
  unit: 'containers',
  functions: `NETWORKS=$(((N + 9) / 10))
    spare_is() { is "$(docker inspect -f {{.State.Status}} spare$TURN)" $1; docker rm -f spare$TURN; }`,
  prepare: `each $N docker create --network none --name box-{} -v data-{}:/data $IMAGE true
    each $N docker tag $IMAGE tagged-{}:1
    each $NETWORKS docker network create net-{}
    docker run -d --name idle -p 8080:80 $IMAGE obedient
    keep BOXES "$(seq -f box-%g $N)"`,
  rows: [
    ...inBothClients('ps', 'ps -a', BOXES),
    ...inBothClients('images', 'images', 'names "tagged-[0-9]+" $N'),
    ...inBothClients('network-ls', 'network ls', 'names "net-[0-9]+" $NETWORKS'),
    ...inBothClients('info', 'info', 'has "[Cc]ontainers"', CONSTANT),
    manager('version', 'docker version', 'has ^Server', CONSTANT),
    manager('ps-running', 'docker ps', 'lines 2', CONSTANT),
    manager('ps-filter', 'docker ps -aq -f name=box-1$', 'lines 1', CONSTANT),
    manager('inspect-one', 'docker inspect box-1', 'has /box-1', CONSTANT),
    manager('inspect-all', 'docker inspect $BOXES', BOXES),
    manager('images-filter', 'docker images -f "reference=*a*g*g*e*d*-1"', 'lines 2', CONSTANT),
    manager('volume-ls', 'docker volume ls', VOLUMES),
    manager('volume-inspect', 'docker volume inspect data-1', 'has Mountpoint', CONSTANT),
    manager('network-inspect', 'docker network inspect bridge', 'has idle', CONSTANT),
    manager('system-df', 'docker system df', 'has "^Local Volumes +$N "'),
    manager('system-df-v', 'docker system df -v', VOLUMES),
    manager('shoal-df', 'shoal df', 'has "m1|Containers"', { peer: 'docker system df' }),
    page('page-disks', 'get /shoal/disks', 'has "Largest|Containers"', { peer: 'get /system/df' }),
    local('events', 'docker events --since $SINCE --until $UNTIL -f event=tag', 'lines 1', {
      ...CONSTANT,
      before: 'keep SINCE $(date +%s.%N); docker tag $IMAGE $IMAGE$TURN; keep UNTIL $(date +%s.%N)',
    }),
    local('top', 'docker top idle', 'has obedient', CONSTANT),
    local('port', 'docker port idle', 'has :8080', CONSTANT),
    local('stats', 'docker stats --no-stream', 'has idle', CONSTANT),
    manager('exec', 'docker exec idle busybox echo here', 'has here', CONSTANT),
    manager('run', 'docker run --rm $IMAGE busybox echo here', 'has here', CONSTANT),
    local('create', SPARE.before, 'spare_is created', CONSTANT),
    local('start', 'docker start spare$TURN', 'spare_is running', SPARE),
    local('stop', 'docker stop spare$TURN', 'spare_is exited', SPARE_RUNS),
    local('restart', 'docker restart spare$TURN', 'spare_is running', SPARE_RUNS),
    local('rm', 'docker rm spare$TURN', 'is "$(docker ps -aq -f name=spare$TURN)" ""', SPARE),
    local('container-prune', 'docker container prune -f --filter label=spare', 'names "^[0-9a-f]{64}$" 1', {
      ...CONSTANT,
      before: 'docker create -l spare $IMAGE true',
    }),
    local('volume-prune', 'docker volume prune -af', 'has spare$TURN', {
      ...CONSTANT,
      before: 'docker volume create spare$TURN',
    }),
  ],
};

const ALL = 'names "shop_web[0-9]+" $N';
const CREATE = 'service create -d --no-resolve-image --name spare$TURN $IMAGE obedient';
const WITH_SPARE = { ...CONSTANT, before: `docker ${CREATE}; spare_runs 1` };
const ALONE = { peer: false } as const;

/** Changes return when they are stored. The benchmark `swarm` times their tasks. */
const CHANGES = [
  ...inBothClients('service-create', CREATE, 'spare_runs 1; end_spare', CONSTANT),
  ...inBothClients('service-scale', 'service scale -d spare$TURN=2', 'spare_runs 2; end_spare', WITH_SPARE),
  ...inBothClients(
    'service-update',
    'service update -d --container-label-add new spare$TURN',
    'spare_runs 1 -f label=new; end_spare',
    WITH_SPARE,
  ),
  ...inBothClients('service-rm', 'service rm spare$TURN', 'spare_runs 0', WITH_SPARE),
].map((row): Row => ({ ...row, ways: ['manager'] }));

/** A stack whose services have one task, one config, one secret and one route each. */
export const SERVICES: Group = {
  name: 'services',
  size: 4,
  unit: 'services',
  functions: `spare_runs() { await "is \\$(running -f name=spare$TURN \${*:2}) $1"; }
    end_spare() { docker service rm spare$TURN; }`,
  prepare: `echo $TURN >value
    { echo services:
      for at in $(seq $N); do
        echo "  web$at: {image: '$IMAGE', configs: [config$at], secrets: [secret$at],"
        echo "    command: [sh, -c, 'busybox httpd -h /bin; exec obedient'],"
        echo "    deploy: {labels: {shoal.http.host: web$at.localhost, shoal.http.port: '80'}}}"
      done
      for kind in config secret; do echo $kind's:'; seq -f "  $kind%g: {file: value}" $N; done
    } >stack.yaml
    docker stack deploy -d --resolve-image never -c stack.yaml shop
    await 'is $(docker service ls | grep -c 1/1) $N'`,
  rows: [
    ...inBothClients('service-ls', 'service ls', ALL),
    ...inBothClients('service-ps', 'service ps shop_web1', 'has [Rr]unning', CONSTANT),
    ...inBothClients('service-inspect', 'service inspect shop_web1', 'has shop_web1', CONSTANT),
    ...inBothClients('stack-ls', 'stack ls', 'has shop', CONSTANT),
    ...inBothClients('stack-ps', 'stack ps shop', 'names "web[0-9]+\\.1" $N'),
    ...inBothClients('node-ls', 'node ls', 'has [Ll]eader', CONSTANT),
    ...inBothClients('config-ls', 'config ls', 'names "shop_config[0-9]+" $N'),
    ...inBothClients('secret-ls', 'secret ls', 'names "shop_secret[0-9]+" $N'),
    manager('stack-services', 'docker stack services shop', ALL),
    manager('node-ps', 'docker node ps $NODES', ALL, { before: 'keep NODES "$(docker node ls -q)"' }),
    manager('node-inspect', 'docker node inspect self', 'has Hostname', CONSTANT),
    // Exit codes below 3 tell of warnings and errors, such as a disk that is nearly full.
    manager('shoal-status', 'shoal status || (($? < 3))', 'test -s out', { peer: 'docker service ls' }),
    manager('shoal-top', 'shoal top --once', 'has w1', ALONE),
    manager('shoal-route-ls', 'shoal route ls', 'names "web[0-9]+.localhost" $N', ALONE),
    manager('shoal-alert-ls', 'shoal alert ls --json', 'has "[[{]"', { ...ALONE, ...CONSTANT }),
    manager('shoal-audit', 'shoal audit -q -n 5', 'test -s out', { ...ALONE, ...CONSTANT }),
    local('shoal-what-if', 'shoal what-if node-down w1', 'has w1', ALONE),
    local('shoal-explain', 'shoal service explain shop_web1', 'test -s out', { ...ALONE, ...CONSTANT }),
    page('page-services', 'get /services', ALL),
    page('page-tasks', 'get /tasks', 'names \'"ContainerID":"[0-9a-f]+\' $N'),
    page('page-nodes', 'get /nodes', 'has Hostname', CONSTANT),
    page('page-stacks', 'get /shoal/stacks', 'has shop', { peer: 'get /services' }),
    page('page-configs', 'get /shoal/configs', 'names "shop_config[0-9]+" $N', { peer: 'get /configs' }),
    page('page-routes', 'get /shoal/routes', 'names "web[0-9]+.localhost" $N', { peer: 'get /services' }),
    page('page-load', 'get /shoal/load', 'has Nodes', ALONE),
    page(
      'feed-snapshot',
      { feed: 'snapshot' },
      'is $(grep -o \'"running","running"\' out | wc -l) $N',
      ALONE,
    ),
    page('feed-change', { feed: 'change' }, 'has config', { ...ALONE, ...CONSTANT }),
    ...CHANGES,
  ],
};
