import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { SHOALD } from '#deploy/local/daemon.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { runningContainers } from '#test/support/e2e/e2e-tasks.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { Capture } from '#test/support/net/capture.ts';
import { releasedDaemon } from '#test/support/releases.ts';
import { uniqueName } from '#test/support/unique-name.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** Other tests use the machine's namespace at the same time, so the text is unique. */
const MARKER = uniqueName('marker');
const STEP = /secure\b.*"shoal cluster encrypt"/;
/** New rows that must be confirmed after each step. */
const ROWS_A_STEP = 20;

/** Stores each line that it receives, and then sends it back. */
const SERVER =
  'exec nc -ll -p 7000 -e sh -c \'while read -r row; do echo "$row" >>/rows; echo "$row"; done\'';
/** Writes numbered rows over one connection, and notes the confirmed ones. It ends if the connection breaks. */
const CLIENT = `until nslookup -type=a db. >/dev/null; do sleep 0.1; done
  exec nc db 7000 -e sh -c 'n=1
    while echo "$0 $n" && read -r row; do echo "$row" >>/rows; n=$((n + 1)); sleep 0.02; done' "$0"`;

/** A client on m1 that writes rows to a server on w1, and a capture of the packets between all nodes. */
class Rows implements Disposable {
  readonly #cluster: E2eCluster;
  readonly #capture = new Capture('/proc/self/ns/net');
  readable = 0;

  constructor(cluster: E2eCluster) {
    this.#cluster = cluster;
  }

  async of(node: string, service: string): Promise<string[]> {
    const [id = ''] = await this.#cluster.lines(node, 'ps', '-q', '--filter', `name=${service}`);
    return await this.#cluster.lines(node, 'exec', id, 'cat', '/rows');
  }

  async untilMoreAreConfirmed(service = 'writer'): Promise<void> {
    const { length } = await waitFor('the first row is confirmed', () => this.of('m1', service));
    await waitFor('more rows are confirmed', async () => {
      this.readable += this.#capture.take(MARKER).withText;
      return (await this.of('m1', service)).length >= length + ROWS_A_STEP;
    });
    this.readable += this.#capture.take(MARKER).withText;
  }

  forget(): void {
    this.#capture.take(MARKER);
    this.readable = 0;
  }

  [Symbol.dispose](): void {
    this.#capture[Symbol.dispose]();
  }
}

test.serial(
  'upgrade: with an encrypted network it is refused until WireGuard is on, and then loses and shows no row',
  async (t) => {
    t.timeout(15 * 60_000);
    const old = await releasedDaemon('0.6.0');
    await withCluster(t, { managers: 1, workers: 2, program: old }, async (cluster) => {
      // On a busy machine, a restart takes longer than three default heartbeats.
      await cluster.docker('m1', 'swarm', 'update', '--dispatcher-heartbeat', '20s');
      await buildWebImage(cluster, 'm1', '1');
      using rows = new Rows(cluster);
      await checkCapture(t, cluster, rows);
      await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--opt', 'encrypted', 'secure');
      await startPair(cluster, 'secure', 'writer');
      await rows.untilMoreAreConfirmed();
      const containers = await allContainers(cluster);

      await checkRefusals(t, cluster, old);
      await rows.untilMoreAreConfirmed();
      await takeNamedStep(t, cluster);
      await rows.untilMoreAreConfirmed();
      t.regex(await cluster.shoal('m1', ['upgrade', 'plan']), /^1 +m1 .* upgrade$/m);

      for (const [name, program] of [['w1'], ['w1', old], ['w1'], ['m1'], ['w2']] as const) {
        await cluster.stop(name);
        await cluster.start(name, program);
        await waitFor('all nodes are ready', () => cluster.allReady('m1'));
        await rows.untilMoreAreConfirmed();
        if (name !== 'w2') await checkNewTasks(cluster);
      }
      await cluster.shoal('m1', ['cluster', 'encrypt']);
      await cluster.shoal('m1', ['network', 'rotate-keys', 'secure']);
      await rows.untilMoreAreConfirmed();

      const confirmed = await rows.of('m1', 'writer');
      t.log(`${confirmed.length} rows confirmed`);
      t.deepEqual(
        confirmed,
        confirmed.map((_row, at) => `${MARKER} ${at + 1}`),
      );
      t.deepEqual((await rows.of('w1', 'db')).slice(0, confirmed.length), confirmed);
      t.deepEqual(await allContainers(cluster), containers);
      t.is(rows.readable, 0);
    });
  },
);

test.serial(
  'upgrade: a backup with an encrypted network and without WireGuard is restored, and turns it on',
  async (t) => {
    t.timeout(15 * 60_000);
    const program = await releasedDaemon('0.6.0');
    await withCluster(t, { managers: 1, workers: 0, program }, async (cluster) => {
      const docker = (line: string) => cluster.docker('m1', ...line.split(' '));
      const { dataRoot, address } = cluster.node('m1');
      const [file, passphrase] = [join(cluster.folder, 'backup'), join(cluster.folder, 'passphrase')];
      writeFileSync(passphrase, 'correct horse\n');
      await buildWebImage(cluster, 'm1', '1');
      await docker('network create -d overlay --opt encrypted secure');
      await docker('service create -q --name web --network secure --update-monitor 1ms web:1');
      const lost = await docker('node ls -q');
      await cluster.shoal('m1', ['swarm', 'backup', file, '--passphrase-file', passphrase]);
      await docker('service rm web');
      await waitFor('the task has ended', async () => (await docker('ps -aq')) === '');
      await cluster.stop('m1');
      rmSync(join(dataRoot, 'swarm'), { recursive: true });

      await cluster.start('m1');
      await cluster.shoal('m1', [
        'swarm',
        'restore',
        '--production',
        file,
        '--advertise-addr',
        address,
        '--passphrase-file',
        passphrase,
      ]);
      await docker(`node rm --force ${lost}`);
      await waitFor(
        'the task runs again',
        async () => (await docker('ps -q --filter network=secure')) !== '',
      );
      t.regex(await cluster.shoal('m1', ['cluster', 'tunnels']), /^WireGuard is on/);
    });
  },
);

function allContainers(cluster: E2eCluster): Promise<unknown[]> {
  return Promise.all(cluster.nodes.map(({ name }) => runningContainers(cluster, name)));
}

async function startPair(cluster: E2eCluster, network: string, client: string): Promise<void> {
  const create = (name: string, node: string, script: string): Promise<string> =>
    cluster.docker(
      'm1',
      ...['service', 'create', '-q', '--name', name, '--network', network, '--update-monitor', '1ms'],
      ...['--constraint', `node.hostname==${node}`, '--stop-signal', 'KILL', 'web:1'],
      ...['sh', '-c', script, name === client ? MARKER : name],
    );
  await create('db', 'w1', SERVER);
  await create(client, 'm1', CLIENT);
}

/** Shows that the capture finds the rows on a network without encryption. */
async function checkCapture(t: ExecutionContext, cluster: E2eCluster, rows: Rows): Promise<void> {
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'plain');
  await startPair(cluster, 'plain', 'probe');
  await rows.untilMoreAreConfirmed('probe');
  t.true(rows.readable >= ROWS_A_STEP, 'the capture works');
  await cluster.docker('m1', 'service', 'rm', 'probe', 'db');
  await waitFor('the tasks have ended', async () => (await allContainers(cluster)).flat().length === 0);
  rows.forget();
}

/** The plan refuses the upgrade, and names the commands that make it possible. */
async function takeNamedStep(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const { message } = await t.throwsAsync(cluster.shoal('m1', ['upgrade', 'plan']), { message: STEP });
  const filter = /^ +(nft .*)$/m.exec(message)?.[1];
  // An npm package has a program of the same name.
  for (const { name } of cluster.nodes)
    await runCommand(['ip', 'netns', 'exec', cluster.namespace(name), 'sh', '-c', `/usr/sbin/${filter}`]);
  await cluster.shoal('m1', ['cluster', 'encrypt']);
}

/** The new daemon refuses to start on a node of the network, and leaves the kernel as it is. */
async function checkRefusals(t: ExecutionContext, cluster: E2eCluster, old: string): Promise<void> {
  const { execRoot, dataRoot } = cluster.node('w1');
  await t.throwsAsync(runCommand([SHOALD, '--validate', '--exec-root', execRoot, '--data-root', dataRoot]), {
    message: STEP,
  });
  const list =
    'ip -d link; ip route show table all; ip rule; /usr/sbin/nft --handle --stateless list ruleset';
  const kernel = () => runCommand(['ip', 'netns', 'exec', cluster.namespace('w1'), 'sh', '-c', list]);
  await cluster.stop('w1');
  const before = await kernel();
  await t.throwsAsync(cluster.start('w1'), { message: STEP });
  t.is(await kernel(), before);
  await cluster.start('w1', old);
  await waitFor('all nodes are ready', () => cluster.allReady('m1'));
}

/** While two releases run, the leader of either starts tasks on all nodes, also on a new encrypted network. */
async function checkNewTasks(cluster: E2eCluster): Promise<void> {
  const docker = (line: string, ...more: string[]) => cluster.docker('m1', ...line.split(' '), ...more);
  const network = uniqueName('net');
  await docker(`network create -d overlay --opt encrypted ${network}`);
  const job = `service create -d --name job --mode global-job --network secure --network ${network} web:1 sh -c`;
  await docker(job, 'until nc db 7000 -e true; do sleep 0.1; done');
  await waitFor('a task has reached the server from each node', async () =>
    (await docker('service ls --filter name=job')).includes('(3/3 completed)'),
  );
  await docker('service rm job');
}
