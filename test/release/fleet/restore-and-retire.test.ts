import { once } from 'node:events';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { NodeJson } from '#proto/api/docker.ts';
import type { ServiceExplanation } from '#proto/api/services.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { busyboxContext } from '#test/support/busybox-image.ts';
import type { DebianServer } from '#test/support/debian/debian-server.ts';
import { type Fleet, openFleet, requestThroughBalancer } from '#test/support/debian/fleet.ts';
import { buildPostgres } from '#test/support/debian/guestbook-images.ts';
import { releaseFile } from '#test/support/debian/release-files.ts';
import { RowWriter } from '#test/support/debian/row-writer.ts';
import { waitFor } from '#test/support/wait-for.ts';

/* The cluster of servers 1 and 2 is lost, and returns on 3, 4 and a reinstalled 1. Server 4 is also the storage. */

const [PASSWORD, SITE] = ['horse', 'shop.internal'];
const REPOSITORY = 'sftp:dev@10.0.0.4:shop';
const STEP_MS_MAX = 10 * MINUTE_MS;
const WEB = `RUN mkdir -p /www && echo hello >/www/index.html
EXPOSE 80
CMD ["/bin/sh", "-c", "trap 'kill $!; exit' TERM; httpd -f -p 80 -h /www & wait"]
`;
const PROJECT = `services:
  web:
    build: web
    deploy: { replicas: 3, labels: { shoal.http.host: ${SITE} } }
  db:
    image: postgres:17
    environment: { POSTGRES_PASSWORD_FILE: /run/secrets/password }
    secrets: [password]
    ports: ["5432:5432"]
    volumes: [data:/var/lib/postgresql/data]
    healthcheck: { test: pg_isready -h 127.0.0.1, interval: 5s, start_period: 5m }
    deploy: { labels: { shoal.accept: database-port }, placement: { constraints: [node.labels.disk == ssd] } }
volumes:
  data:
secrets:
  password: { file: password }
`;

class Scene {
  readonly t: ExecutionContext;
  readonly fleet: Fleet;
  /** The command without its hosts. */
  readonly create: string;

  constructor(t: ExecutionContext, fleet: Fleet) {
    this.t = t;
    this.fleet = fleet;
    this.create = `cluster create --yes --package ${releaseFile('deb', fleet.lan.folder)}`;
  }

  server(number: number): DebianServer {
    return this.fleet.servers[number - 1] as DebianServer;
  }

  only(...numbers: readonly [number, ...number[]]): Fleet {
    const [first, ...others] = numbers;
    return { ...this.fleet, servers: [this.server(first), ...others.map((number) => this.server(number))] };
  }

  shoal(words: string): Promise<string> {
    return this.fleet.laptop.output('shoal', ...words.split(' '));
  }

  async refuses(words: string, ...reasons: readonly RegExp[]): Promise<void> {
    const { code, out, err } = await this.fleet.laptop.run('shoal', ...words.split(' '));
    this.t.is(code, 1, out + err);
    for (const reason of reasons) this.t.regex(err, reason);
  }

  /** Runs a command until a script succeeds on a server. */
  async killAt(words: string, number: number, reached: string): Promise<void> {
    const client = this.fleet.laptop.start('shoal', ...words.split(' '));
    const ended = once(client, 'exit');
    let output = '';
    for (const stream of [client.stdout, client.stderr]) stream?.on('data', (data) => (output += data));
    const isReached = () =>
      this.server(number)
        .run(reached)
        .then(() => true);
    await waitFor(reached, async () => client.exitCode !== null || (await isReached()), STEP_MS_MAX).finally(
      () => client.kill('SIGKILL'),
    );
    this.t.not((await ended)[0], 1, output);
  }

  async nodes(): Promise<string[]> {
    const nodes: NodeJson[] = JSON.parse(await this.shoal('node ls --json'));
    return nodes.map(
      ({ Description, Spec, Status }) =>
        `${Description.Hostname} ${Spec.Role} ${Status.State} ${Spec.Availability}`,
    );
  }

  async nodesOf(service: string): Promise<(string | undefined)[]> {
    const { Tasks }: ServiceExplanation = JSON.parse(await this.shoal(`service explain --json ${service}`));
    return Tasks.filter(({ State }) => State === 'running')
      .map(({ Node }) => Node)
      .sort();
  }
}

const managers = (...numbers: readonly number[]): string[] =>
  numbers.map((number) => `server${number} manager ready active`);

async function deployShop(scene: Scene): Promise<void> {
  const { laptop } = scene.fleet;
  await scene.shoal(
    `${scene.create} --default-addr-pool 172.24.0.0/14 --default-addr-pool-mask-length 25 root@10.0.0.1 root@10.0.0.2`,
  );
  await scene.shoal('node update --label-add disk=ssd server2');
  await buildPostgres(laptop);
  mkdirSync(join(laptop.home, 'shop'));
  busyboxContext(join(laptop.home, 'shop/web'), WEB);
  writeFileSync(join(laptop.home, 'shop/compose.yaml'), PROJECT);
  writeFileSync(join(laptop.home, 'shop/password'), PASSWORD);
  await laptop.output('env', '-C', 'shop', 'shoal', 'deploy', '--yes');
  scene.t.regex(
    await laptop.output('docker', 'network', 'inspect', 'shop_default'),
    /"172\.24\.\d+\.\d+\/25"/,
  );
  await laptop.output('sh', '-c', '(cat key; ssh-keyscan 10.0.0.4) >keys');
}

async function loseAndRestore(scene: Scene): Promise<void> {
  const { t } = scene;
  const restore = `${scene.create} --production --keys-file keys root@10.0.0.3 root@10.0.0.4 --restore ${REPOSITORY}`;
  const whole = `${restore} root@10.0.0.1`;
  await scene.refuses(whole, /10\.0\.0\.1: it is a manager of a running cluster/);
  await scene.refuses(`${restore} --password-file shop/password`, /refuses the password/);
  await scene.refuses(`${restore}-other`, /has no backup of managers/);
  await scene.refuses(restore, /still runs.* server1 \(10\.0\.0\.1\).*the manager of your login/);
  await scene.server(4).run('! command -v shoal');
  await scene.refuses('node retire --yes server1', /is the last manager/);
  await scene.server(2).switchOff('power cut');
  await waitFor('the worker is down', async () =>
    (await scene.nodes()).includes('server2 worker down active'),
  );
  await scene.refuses('node retire --yes server2', /server2 is down/, /shoal node rm/);
  await scene
    .server(1)
    .run('systemctl stop shoal.socket shoal; shoald --remove-everything; apt-get purge shoal');

  for (const number of [3, 4])
    await scene.killAt(whole, number, 'test -e /var/lib/shoal/swarm/settings.json');
  await scene.killAt(whole, 3, 'ls -d /var/lib/shoal/volumes/shop_data || shoal volume ls | grep restoring');
  t.regex(await scene.shoal(whole), /^The cluster is restored/m);
  t.deepEqual(await scene.nodes(), managers(1, 3, 4));
  t.deepEqual(await scene.nodesOf('shop_web'), ['server1', 'server3', 'server4']);
  t.deepEqual(await scene.nodesOf('shop_db'), ['server3']);
  t.deepEqual(JSON.parse(await scene.shoal('access status --json')).Hosts, ['10.0.0.3']);
}

/** Server 3 is the manager of the login, has restored the images, and has the database. */
async function retire(scene: Scene): Promise<void> {
  const { t } = scene;
  const server = scene.server(3);
  const command = 'node retire --yes server3';
  const docker = (words: string) => scene.fleet.laptop.output('docker', ...words.split(' '));
  await docker('build -q -t tool --label own=1 shop/web');
  await docker('run --name note -v notes:/a -v /srv/notes:/b tool touch /a/1 /b/1');
  await scene.refuses(
    command,
    /shop_data .*cannot move/,
    /--discard notes$/m,
    /--discard note$/m,
    /--discard \/srv\/notes$/m,
    /copy: tool:latest: /,
  );
  await scene.refuses(`${command} --ssh root@10.0.0.4`, /is not the server of node server3/);
  t.deepEqual(await scene.nodes(), managers(1, 3, 4));
  await scene.shoal('node update --label-add disk=ssd server4');
  await docker('volume create late');

  const requests = requestThroughBalancer(t, scene.only(1, 3, 4), SITE);
  const agreed = `${command} --discard notes --discard note --discard /srv/notes --discard images`;
  const late = '/var/lib/shoal/volumes/late/_data/1';
  await Promise.all([
    scene.refuses(agreed, /--discard late$/m, /still has Shoal and its data/),
    waitFor(
      'the drain has begun',
      () => server.run(`shoal node ls | grep Drain; touch ${late}`),
      STEP_MS_MAX,
    ),
  ]);
  await server.run(`rm ${late}`);
  await scene.killAt(agreed, 3, 'test -e /run/shoal-retired');
  t.regex(await scene.shoal(agreed), /^server3 is retired/m);
  const { answered, failures } = await requests.stop();
  t.log(`${answered} requests`);
  t.true(answered > 20);
  t.deepEqual(failures, []);
  t.deepEqual(await scene.nodes(), managers(1, 4));
  t.regex(await docker('node ls'), /server4/);
  t.is(
    await server.run('ls -d /usr/bin/shoal /etc/shoal /var/lib/shoal /srv/notes/1 2>/dev/null || true'),
    '/srv/notes/1',
  );
  t.notRegex(await server.run('ip -o link; nft list tables; ss -Hltn'), /shoal|:443 |:2377 /);
}

test('a lost cluster returns with its rows, and its first manager retires without a lost row or request', async (t) => {
  t.timeout(45 * MINUTE_MS);
  const scene = new Scene(t, await openFleet(t, 4));
  await deployShop(scene);
  await using rows = new RowWriter(scene.only(1), PASSWORD);
  await rows.start();
  await waitFor('ten rows are confirmed', () => rows.confirmed.length >= 10);
  const beforeBackup = rows.confirmed.length;
  await scene.shoal(`backup enable ${REPOSITORY} --keys-file keys`);

  await loseAndRestore(scene);
  const afterBackup = await rows.missing();
  t.deepEqual(
    rows.confirmed.slice(0, beforeBackup).filter((row) => afterBackup.includes(row)),
    [],
  );

  await rows.untilNextRow();
  const sinceMs = Date.now();
  await retire(scene);
  await rows.untilNextRow();
  t.log(
    `${rows.confirmed.length} rows; ${rows.longestGapMs(sinceMs)} ms without one while the database moved`,
  );
  t.deepEqual(await rows.missing(), afterBackup);
});
