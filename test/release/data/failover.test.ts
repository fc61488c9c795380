import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { daemonPid, type LocalNode, signalDaemon } from '#deploy/local/daemon.ts';
import { runCommand } from '#deploy/local/lan.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { DATABASE_IMAGE, installDatabaseImage } from '#test/support/databases/database-image.ts';
import { DatabaseService } from '#test/support/databases/database-service.ts';
import { DATABASE_PORT, POSTGRES } from '#test/support/databases/databases.ts';
import { nextCopy, volumeOf } from '#test/support/databases/standby-copies.ts';
import { IS_EXHAUSTIVE } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { type Lab, openLab } from '../../chaos/lab.ts';
import { dropArriving } from '../../chaos/links.ts';
import { MANAGERS, NODES } from '../../chaos/plan.ts';

/* PostgreSQL with a standby copy on two workers, whose machines fail. Each node has a disk of its own. */

const PORT = 8000;
const NETWORK = 'backend';
/** After a pause that has reached its limit, the next round would wait for 5 minutes, unless the limit is raised. */
const RAISED_PAUSE_LIMIT = '--label-add=shoal.volume.pause-limit=11s';
/** From the loss of a node until clients write again. */
const OUTAGE_MS_MAX = 90_000;

const ROLES = ['source', 'target', 'leader'] as const;
/** The node to kill at each step of a round, unless all are killed. Only the source can leave a task frozen. */
const VICTIMS = { copy: ['source'], finish: ['source', 'leader'], upload: ['source', 'target'] } as const;

interface Scene {
  readonly lab: Lab;
  readonly db: DatabaseService;
  /** The nodes of the data and of its copy. */
  readonly source: string;
  readonly target: string;
}

function scene(
  title: string,
  onNodeLoss: string,
  run: (t: ExecutionContext, scene: Scene) => Promise<void>,
): void {
  test.serial(title, async (t) => {
    t.timeout(15 * 60_000);
    await using lab = await openLab();
    const { cluster } = lab;
    await installDatabaseImage(cluster, [POSTGRES]);
    await cluster.docker('m1', 'network', 'create', '-d', 'overlay', NETWORK);
    await using db = await DatabaseService.create(cluster, {
      ...{
        database: POSTGRES,
        name: 'db',
        port: PORT,
        flags: ['--constraint', 'node.role==worker', '--network', NETWORK],
      },
      volumeLabels: { 'shoal.volume.standby': '3s', 'shoal.volume.on-node-loss': onNodeLoss },
    });
    await db.startWriting();
    const { Node: target } = await nextCopy(cluster, 'db');
    await run(t, { lab, db, source: (await volumeOf(cluster, 'db')).Node ?? '', target }).catch(
      (error: unknown) => {
        t.log(`the logs are in ${lab.saveLogs()}`);
        throw error;
      },
    );
  });
}

/** Cuts the source's power. Returns the commits from before the time that its copy shows. */
async function loseSource({ lab, db, source }: Scene): Promise<number[]> {
  await lab.server(source).powerOff();
  await waitFor('the node is down', async () => (await volumeOf(lab.cluster, 'db')).State !== 'ready');
  return db.committedBefore(Date.parse((await volumeOf(lab.cluster, 'db')).Standby?.At ?? ''));
}

async function requireWhole(
  t: ExecutionContext,
  db: DatabaseService,
  expected: readonly number[],
): Promise<void> {
  t.not(expected.length, 0);
  t.deepEqual(await db.missing(expected), [], 'no commit from before the shown time is lost');
  t.is(await db.damage(), '');
}

scene(
  'the power fails: clients write again without a command, and the returning node takes the next copy',
  'standby',
  async (t, given) => {
    const { lab, db, source, target } = given;
    const startMs = Date.now();
    const expected = await loseSource(given);
    await db.untilNextCommit(OUTAGE_MS_MAX - (Date.now() - startMs));
    t.log(`writes again after ${Date.now() - startMs} ms`);
    t.is((await volumeOf(lab.cluster, 'db')).Node, target);
    await requireWhole(t, db, expected);

    await lab.server(source).powerOn();
    t.like(await nextCopy(lab.cluster, 'db'), { Node: source, Automatic: true });
    t.deepEqual(
      await lab.cluster.lines(source, 'volume', 'ls', '-q'),
      ['db.aside-1'],
      'the former data is kept',
    );
  },
);

for (const isFrozen of [false, true])
  scene(
    `the node is cut off${isFrozen ? ', and its daemon is frozen' : ''}: the old task never answers after the new one`,
    'standby',
    async (t, { lab, db, source }) => {
      const { cluster } = lab;
      const others = NODES.filter((node) => node !== source).map((node) => cluster.node(node).address);
      // This machine still reaches the old task, at the published port of its node.
      const answersAt = (node: string): Promise<boolean> =>
        POSTGRES.commit({ host: cluster.node(node).address, port: PORT }, [db.takeNumber()]).then(
          ({ length }) => length > 0,
        );
      await using fault = new AsyncDisposableStack();
      fault.use(await dropArriving(cluster.node(source), `ip saddr { ${others.join(', ')} }`));
      if (isFrozen) await signalDaemon(cluster.node(source), 'SIGSTOP');
      fault.defer(async () => void (await signalDaemon(cluster.node(source), 'SIGCONT')));
      t.true(await answersAt(source), 'at first the old task answers');

      await waitFor(
        'the managers give the data to the other node',
        async () => (await volumeOf(cluster, 'db')).Node !== source,
        OUTAGE_MS_MAX,
      );
      t.false(await answersAt(source), 'it is silent before the new one starts');
      await db.untilNextCommit();
      t.false(await answersAt(source));
      await fault.disposeAsync();
      await waitFor(
        'the old task has ended',
        async () => (await cluster.lines(source, 'ps', '-q')).length === 0,
      );
      t.is(await db.damage(), '');
    },
  );

for (const signal of ['SIGKILL', 'SIGSTOP'] as const)
  scene(
    `${signal} for the daemon: the database serves old and new clients, and does not fail over`,
    'standby',
    async (t, given) => {
      const { lab, db, source, target } = given;
      const { cluster } = lab;
      const neighbor = await startClient(lab, source);
      t.true(await neighbor());
      await nextCopy(cluster, 'db');
      await signalDaemon(cluster.node(source), signal);
      const untilMs = performance.now() + 2 * LIMITS.volumeLeaseMs;
      const status = await waitFor('status tells that only the daemon is down', async () => {
        const { out } = await cluster.tryShoal('m1', ['status']);
        return /daemon of node \S+ is down/.test(out) && out;
      });
      t.log(status);
      t.regex(status, /next: +ssh \S+ systemctl restart shoal/);
      const newcomer = await startClient(lab, target);
      while (performance.now() < untilMs) await db.untilNextCommit(LIMITS.volumeLeaseMs / 2);
      t.true(await neighbor(), 'a client on the same node finds the database by its name');
      t.true(await newcomer(), 'a client that the node has never heard of gets a response');
      t.like(await volumeOf(cluster, 'db'), { Node: source, Generation: 1 });
      t.regex((await cluster.tryShoal('m1', ['volume', 'failover', 'db'])).err, /start the daemon/);

      if (signal === 'SIGKILL') await cluster.start(source);
      else await signalDaemon(cluster.node(source), 'SIGCONT');
      if (signal === 'SIGSTOP') await cluster.shoal('m1', ['cluster', 'update', RAISED_PAUSE_LIMIT]);
      await nextCopy(cluster, 'db');
      t.deepEqual([await neighbor(), await newcomer()], [true, true]);
      t.deepEqual(await db.missing(), []);
      if (signal === 'SIGSTOP') return;

      await cluster.kill(source);
      await waitFor('the node is down', async () => (await volumeOf(cluster, 'db')).State !== 'ready');
      const expected = await loseSource(given);
      await db.untilNextCommit(OUTAGE_MS_MAX);
      t.is((await volumeOf(cluster, 'db')).Node, target);
      await requireWhole(t, db, expected);
    },
  );

/** Starts a task on the database's network. Returns a function that connects from it by name, without the node's daemon. */
async function startClient({ cluster }: Lab, node: string): Promise<() => Promise<boolean>> {
  const name = `client-${node}`;
  await cluster.docker(
    'm1',
    ...['service', 'create', '-d', '-q', '--no-resolve-image', '--name', name, '--network', NETWORK],
    ...['--constraint', `node.hostname==${node}`, DATABASE_IMAGE, 'sleep', 'infinity'],
  );
  const id = await waitFor(
    `${name} runs`,
    async () => (await cluster.lines(node, 'ps', '-q', '-f', `name=${name}`))[0],
  );
  const pid = await cluster.docker(node, 'inspect', '-f', '{{.State.Pid}}', id);
  const probe = ['/bin/sh', '-c', `nc -w 10 db ${DATABASE_PORT} </dev/null`];
  return () =>
    runCommand(['nsenter', '-t', pid, '--net', '--mount', ...probe]).then(
      () => true,
      () => false,
    );
}

scene(
  'all managers are down, and then the daemons restart: the database keeps running',
  'standby',
  async (t, { lab, db, source, target }) => {
    const { cluster } = lab;
    const containers = await cluster.lines(source, 'ps', '-q');
    for (const node of MANAGERS) await cluster.kill(node);
    for (const node of [source, target]) {
      await cluster.kill(node);
      await cluster.start(node);
    }
    const untilMs = performance.now() + 2 * LIMITS.volumeLeaseMs;
    while (performance.now() < untilMs) await db.untilNextCommit(LIMITS.volumeLeaseMs / 2);
    await Promise.all(MANAGERS.map((node) => cluster.start(node)));
    await nextCopy(cluster, 'db');
    t.deepEqual(await cluster.lines(source, 'ps', '-q'), containers);
    t.deepEqual(await db.missing(), []);
  },
);

scene(
  'daemons are killed during a pause and at each step, and both disks fill: no task stays frozen, and the copy is good',
  'wait',
  async (t, given) => {
    const { lab, db, source, target } = given;
    const { cluster } = lab;
    await interruptPauses(given);
    for (const [step, roles] of Object.entries(VICTIMS))
      for (const role of IS_EXHAUSTIVE ? ROLES : roles) {
        const victim = role === 'leader' ? await cluster.leader('m1') : given[role];
        await untilStep(lab, step);
        await cluster.kill(victim);
        await db.untilNextCommit();
        await cluster.start(victim);
        await waitFor('all nodes are ready', () => cluster.allReady('m1'));
        await nextCopy(cluster, 'db');
      }
    t.deepEqual(await db.missing(), []);

    for (const node of [target, source]) {
      await lab.server(node).disk.fill();
      const error = await waitFor(
        'a round fails',
        async () => (await volumeOf(cluster, 'db')).Standby?.Error,
      );
      t.regex(error, /space|room|full/i);
      if (node === source) break;
      await db.untilNextCommit();
      lab.server(node).disk.unfill();
      await nextCopy(cluster, 'db');
    }
    const expected = await loseSource(given);
    t.regex(
      (await cluster.tryShoal('m1', ['status'])).out,
      /loses nothing.*shoal volume failover db.*standby copy/s,
    );
    await cluster.shoal('m1', ['volume', 'failover', 'db']);
    await requireWhole(t, db, expected);
  },
);

/** Stops, and then kills, the source's daemon during a pause. The database must go on without it. */
async function interruptPauses({ lab, db, source }: Scene): Promise<void> {
  const { cluster } = lab;
  const pid = await cluster.docker(
    source,
    'inspect',
    '-f',
    '{{.State.Pid}}',
    await cluster.docker(source, 'ps', '-q'),
  );
  for (const signal of ['SIGSTOP', 'SIGKILL'] as const) {
    await interruptPause(cluster.node(source), Number(pid), signal);
    await db.untilNextCommit();
    if (signal === 'SIGSTOP') await resumeDaemon(lab, source);
    else await cluster.start(source);
    await nextCopy(cluster, 'db');
  }
}

async function resumeDaemon({ cluster }: Lab, source: string): Promise<void> {
  await signalDaemon(cluster.node(source), 'SIGCONT');
  await waitFor('the round has ended', async () => !(await volumeOf(cluster, 'db')).Standby?.Operation);
  await cluster.shoal('m1', ['cluster', 'update', RAISED_PAUSE_LIMIT]);
}

/** Steps may last only tens of milliseconds. */
async function untilStep({ cluster }: Lab, step: string): Promise<void> {
  while ((await volumeOf(cluster, 'db')).Standby?.Operation?.Step !== step) await sleep(10);
}

/** Sends the daemon a signal as soon as the freezer of a process is on. */
async function interruptPause(node: LocalNode, pid: number, signal: NodeJS.Signals): Promise<void> {
  const groups = readFileSync(`/proc/${pid}/cgroup`, 'utf8');
  const [, legacy] = /:freezer:(.*)/.exec(groups) ?? [];
  const file = legacy
    ? `/sys/fs/cgroup/freezer${legacy}/freezer.state`
    : `/sys/fs/cgroup${/^0::(.*)/m.exec(groups)?.[1]}/cgroup.freeze`;
  const daemon = (await daemonPid(node)) as number;
  while (!/^(1|FR)/.test(readFileSync(file, 'utf8'))) await sleep(1);
  process.kill(daemon, signal);
}
