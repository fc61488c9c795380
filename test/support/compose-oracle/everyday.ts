/* The commands of docs/guides/everyday.md as shell scripts that print their effects, for Compose and for Shoal. */

export type Engine = 'compose' | 'shoal';

interface Step {
  readonly title: string;
  readonly script: string | Readonly<Record<Engine, string>>;
  /** What Shoal prints instead of Compose's output. The manual names each such difference. */
  readonly inShoal?: string;
}

/** Records its start and its end in a file outside volumes. */
const SERVER = `trap 'echo end >>/tmp/life; exit 0' TERM; echo start >>/tmp/life; echo ready; httpd -f -p 8080 & wait`;
const SERVICE = {
  ...{ image: 'daily:1', user: 'app', restart: 'always', command: ['sh', '-c', SERVER] },
  deploy: { update_config: { monitor: '1ms' }, restart_policy: { delay: '100ms' } },
};

export const PROJECT = {
  services: {
    db: { ...SERVICE, volumes: ['data:/data'], environment: { EDITION: `$\{EDITION:-1}` } },
    web: {
      ...{ ...SERVICE, environment: { COLOR: 'blue' }, ports: ['8080'] },
      deploy: { ...SERVICE.deploy, replicas: 2 },
      depends_on: { db: { condition: 'service_started', restart: true } },
    },
    files: { ...SERVICE, read_only: true, tmpfs: ['/tmp'], volumes: ['files:/data'], depends_on: ['db'] },
  },
  volumes: { data: {}, files: {} },
};

/** `c` is the client. `each` runs a script in both replicas of web, and `running` counts the containers of each service. */
const FUNCTIONS = `
each() { for n in 1 2; do c exec -T --index $n web sh -c "$1" </dev/null; done; }
inside() { c exec -T "$1" sh -c "$2" </dev/null; }
container() { docker ps -q --filter "name=daily[-_]$1[-.]$2"; }
running() { for service in db web files; do echo $service $(container $service | wc -l); done; }
status() { "$@" 2>/dev/null && echo 'exit 0' || echo "exit $?"; }
fails() { if "$@" >/dev/null 2>&1; then echo succeeds; else echo fails; fi; }
await() { for _ in $(seq 600); do if eval "$1" >/dev/null 2>&1; then return; fi; sleep 0.2; done; false; }
lives() { for name in db:1 web:1 web:2; do echo $name $(docker exec $(container \${name/:/ }) cat /tmp/life); done; }
`;
const CLIENTS = {
  compose: 'c() { docker compose "$@"; }; up() { c up --detach "$@" >&2; }',
  shoal: 'c() { shoal "$@"; }; up() { c deploy --yes --observe 0s >&2; }',
};

export function scriptOf({ script }: Step, engine: Engine): string {
  return [CLIENTS[engine], FUNCTIONS, typeof script === 'string' ? script : script[engine]].join('\n');
}

const OWNERS = `stat -c '%n %u:%g %a'`;

const LOOKING: readonly Step[] = [
  { title: 'up', script: 'up; running' },
  { title: 'ls', script: { compose: 'c ls -q', shoal: 'c stack ls -q' } },
  {
    title: 'ps',
    script: { compose: 'c ps | grep -c web', shoal: "c stack ps | grep -ci 'web.*running'" },
  },
  {
    title: 'volumes',
    script: { compose: 'docker volume ls -q | sort', shoal: 'c volume ls -q | grep daily | sort' },
  },
  {
    title: 'logs',
    script: 'c logs web | grep -c ready; c logs --tail 0 web | wc -l; c logs | grep -c ready',
  },
  {
    title: 'logs: options',
    script: `c logs --no-log-prefix web; c logs --no-color --index 2 web | wc -l
      c logs --no-log-prefix --timestamps db | grep -c 'T.*Z ready'`,
  },
  { title: 'logs: the last lines', script: 'c logs -n 1 web | wc -l', inShoal: '1' },
  { title: 'top', script: `docker top $(container web 1) -o pid,uid,comm | awk 'NR > 1 { print $2, $3 }'` },
  {
    title: 'export and commit',
    script: `docker export $(container web 1) | tar -xOf - tmp/life
      docker commit $(container web 2) snapshot >&2; docker run --rm snapshot sh -c 'id -u; cat /tmp/life'`,
  },
];

const COMMANDS: readonly Step[] = [
  { title: 'exec: user and settings', script: `each 'id -u; id -g; pwd; echo $COLOR $HOME; umask'` },
  {
    title: 'exec: options',
    script: `c exec -T -u root -w /data -e A=1 -e COLOR=red web sh -c 'id -u; pwd; echo $A $COLOR'`,
  },
  {
    title: 'exec: streams and exit code',
    script: `echo input | status c exec -T web sh -c 'cat; echo error >&2; exit 7'`,
  },
  { title: 'exec: failures', script: 'fails c exec -T web absent; fails c exec -T --index 3 web true' },
  {
    title: 'run',
    script: `status c run --rm -T -e A=1 web sh -c 'id -u; pwd; echo $A $COLOR; ls /tmp; exit 3'
      echo input | c run --rm -T -u root -w /data web sh -c 'id -u; pwd; cat'; running
      c run --rm -T --entrypoint echo web a -b`,
  },
  {
    title: 'run: a command that begins with an option',
    script: 'fails c run --rm -T --entrypoint sh web -c true',
    inShoal: 'fails',
  },
];

const COPIES: readonly Step[] = [
  {
    title: 'cp: to all replicas, or to one',
    script: `echo all >page; c cp page web:/app/page; echo second >page; c cp --index 2 page web:/app
      each "cat page; ${OWNERS} page ."`,
  },
  {
    title: 'cp: the content of a directory into a volume',
    script: `mkdir -p uploads; echo a >uploads/a
      for service in db files; do c cp uploads/. $service:/data; inside $service "touch /data/new; ${OWNERS} /data /data/*"; done`,
  },
  {
    title: 'cp: a directory under its own name, and under a new one',
    script: `c cp uploads web:/app; c cp uploads web:/app/renamed; each 'find uploads renamed'`,
  },
  {
    title: 'cp: with --archive',
    script: `c cp -a uploads web:/app/owned; each "${OWNERS} owned owned/a"`,
  },
  {
    title: 'cp: links',
    script: `echo new >file; ln -s file link; c cp link web:/app/plain; c cp -L link web:/app/followed; c cp file web:/app/link
      each 'readlink plain; cat followed; readlink link; cat conf/real'
      c cp web:/app/link got-link; c cp -L web:/app/link got-file; readlink got-link; stat -c %F got-file`,
  },
  {
    title: 'cp: from the first replica, or from another',
    script: `mkdir got; c cp --index 1 web:/app/page got; c cp --index 2 web:/app/page got/second; c cp db:/data/. got
      find got | sort; cat got/page got/second`,
  },
  {
    title: 'cp: tar archives',
    script: `c cp --index 1 web:/app/uploads - >uploads.tar; tar -tf uploads.tar; c cp - db:/tmp <uploads.tar; inside db 'cat /tmp/uploads/a'`,
  },
  {
    title: 'cp: failures',
    script: `fails c cp absent web:/app; fails c cp web:/absent .; fails c cp page web:/absent/; fails c cp page files:/app
      fails c cp uploads web:/app/page`,
  },
  {
    title: 'cp: over a directory of the program',
    script: `mkdir -p more/sub; c cp more/. db:/data; inside db "${OWNERS} /data/sub"`,
    inShoal: '/data/sub 1000:1000 750',
  },
  {
    title: "cp: a local user's file",
    script: `echo a >mine; chown 501:20 mine; c cp mine db:/tmp; inside db "${OWNERS} /tmp/mine"`,
    inShoal: '/tmp/mine 0:0 644',
  },
];

const CHANGES: readonly Step[] = [
  { title: 'restart', script: 'c restart web >&2; lives' },
  {
    title: 'restart: dependents',
    script:
      'before=$(docker inspect -f {{.State.StartedAt}} $(container files)); c restart db >&2; lives; [ $before = $(docker inspect -f {{.State.StartedAt}} $(container files)) ]',
  },
  { title: 'restart: --no-deps', script: 'c restart --no-deps db >&2; lives' },
  { title: 'up: dependents of an update', script: 'echo EDITION=2 >.env; up; lives; up; lives' },
  {
    title: 'pause and unpause',
    script: `id=$(container web 1); for verb in pause unpause; do docker $verb $id >&2; docker inspect -f {{.State.Status}} $id; done`,
  },
  {
    title: 'scale',
    script: `c scale web=3 >&2; running; c scale web=2 >&2; await '[ $(container web | wc -l) = 2 ]'; lives`,
  },
  { title: 'stop and start: one service', script: 'c stop db >&2; running; c start db >&2; lives' },
  {
    title: 'stop and start',
    script: 'c stop >&2; running; c start web >&2; running; c start >&2; running; lives',
  },
  { title: 'restart: a stopped service', script: 'c stop web >&2; c restart web >&2; lives' },
  {
    title: 'cp: a stopped service',
    script: 'c stop web >&2; fails c cp page web:/app; c start web >&2',
    inShoal: 'fails',
  },
  {
    title: 'kill',
    script: {
      compose: 'c kill db >&2; c start db >&2; lives',
      shoal: `id=$(container db); docker kill $id >&2; await "container db | grep -v $id"; await 'inside db true'; lives`,
    },
  },
  {
    title: 'rm',
    script: {
      compose: 'c rm --stop --force files >&2; running',
      shoal: `c service rm files >&2; await '[ -z "$(container files)" ]'; running`,
    },
  },
  {
    title: 'down',
    script: {
      compose: `c down >&2; running; up; inside db 'ls /data; cat /tmp/life'; c down >&2`,
      shoal: `c stack rm --yes >&2; running; up; inside db 'ls /data; cat /tmp/life'; c stack rm --yes >&2`,
    },
  },
];

export const STEPS = [...LOOKING, ...COMMANDS, ...COPIES, ...CHANGES];
