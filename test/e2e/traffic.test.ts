import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import type { Site } from '#deploy/demo/site.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { createWeb } from '#test/support/e2e/e2e-tasks.ts';
import { startAuthority } from '#test/support/e2e/https/authority.ts';
import { EchoSocket } from '#test/support/e2e/https/echo-socket.ts';
import { proxyEvidence } from '#test/support/e2e/https/proxy-evidence.ts';
import { haproxyPids, untilServed } from '#test/support/e2e/https/routes.ts';
import { trusting, visit } from '#test/support/e2e/https/site.ts';
import type { LoadOrder } from '#test/support/e2e/load/client.ts';
import { Load, loadedServer, PUBLISHED } from '#test/support/e2e/load/load.ts';
import { withSharedManagers } from '#test/support/e2e/shared-cluster.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { releaseTest, sized } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

const MANAGERS = ['m1', 'm2', 'm3'] as const;
const REPLICAS = 3;
/** `npm run soak` repeats all steps until so many requests were sent. */
const SOAK_REQUESTS = Number(process.env['SHOAL_SOAK_REQUESTS'] ?? 0);
/** Ends `npm run soak` early, after the step that runs then. */
const SOAK_MINUTES = Number(process.env['SHOAL_SOAK_MINUTES'] ?? Number.POSITIVE_INFINITY);
/** Part of the highest possible rate at which requests are sent. */
const SHARE = 0.8;
const MEASURE_MS = 5_000;
/** Clients and servers are several times slower until their code is compiled. */
const WARM_UP_MS = 5_000;
const KILLS = SOAK_REQUESTS > 0 ? 30 : 6;
const HOST = 'web.test';
/** Certificates are renewed every minute, and clients refuse one that has expired. */
const CERTIFICATE_SECONDS = 90;

interface Step {
  readonly name: string;
  readonly run: (cluster: E2eCluster) => Promise<void>;
}

/** Returns the manager after this one, which gets the commands while this one is away. */
function besides(manager: string): string {
  return MANAGERS[(MANAGERS.indexOf(manager as 'm1') + 1) % MANAGERS.length] as string;
}

let changes = 0;

function update(order: 'start-first' | 'stop-first'): Step {
  const run = async (cluster: E2eCluster): Promise<void> => {
    const options = ['--update-order', order, '--env-add', `CHANGE=${changes++}`];
    await cluster.docker('m1', 'service', 'update', '-q', ...options, 'web');
  };
  return { name: `rolling update, ${order}`, run };
}

function scale(replicas: number): Step {
  const run = async (cluster: E2eCluster): Promise<void> =>
    void (await cluster.docker('m1', 'service', 'scale', `web=${replicas}`));
  return { name: `scale to ${replicas}`, run };
}

function drain(node: string): Step {
  const run = async (cluster: E2eCluster): Promise<void> => {
    await cluster.docker('m1', 'node', 'update', '--availability', 'drain', node);
    await waitFor(`${node} is empty`, async () => (await cluster.lines(node, 'ps', '-q')).length === 0);
    await cluster.docker('m1', 'node', 'update', '--availability', 'active', node);
  };
  return { name: `drain ${node}`, run };
}

/** Ends a manager's daemon while a rolling update begins, and starts it again. */
function interrupt(node: string, how: 'kill' | 'stop'): Step {
  const run = async (cluster: E2eCluster): Promise<void> => {
    const other = besides(node);
    await cluster.docker(other, 'service', 'update', '-d', '-q', '--env-add', `CHANGE=${changes++}`, 'web');
    await cluster[how](node);
    await cluster.start(node);
    await waitFor('all nodes are ready', () => cluster.allReady(other));
  };
  return { name: `${how} the daemon of ${node} during an update`, run };
}

const killLeader: Step = {
  name: 'kill the leader during an update',
  run: async (cluster) => interrupt(await cluster.leader('m1'), 'kill').run(cluster),
};

/** Runs a step while a WebSocket to each node is open. Throws if one of them ends. */
function withWebSockets(site: Site, { name, run }: Step): Step {
  const runWatched = async (cluster: E2eCluster): Promise<void> => {
    // The previous step may have left an update in progress, which would end the sockets together with their tasks.
    await cluster.docker('m1', 'service', 'update', '-q', 'web');
    using stack = new DisposableStack();
    const sockets = addressesOf(cluster).map((address) =>
      stack.use(new EchoSocket(address, site.host, trusting(site.root))),
    );
    await Promise.all(sockets.map((socket) => socket.echo('before')));
    await run(cluster);
    await Promise.all(sockets.map((socket) => socket.echo('after')));
  };
  return { name, run: runWatched };
}

/** Replaces the route of another service: first by one that needs no reload, then by one that does. */
function changeOtherRoute({ root }: Site): Step {
  const run = async (cluster: E2eCluster): Promise<void> => {
    const host = `other${changes++}.test`;
    const update = (...labels: string[]): Promise<string> =>
      cluster.docker('m1', 'service', 'update', '-d', ...labels, 'other');
    await update(`--label-add=shoal.http.host=${host}`, '--label-rm=shoal.http.timeout');
    await untilServed(cluster, { host, root });
    const before = cluster.nodes.flatMap(haproxyPids);
    await update(`--label-add=shoal.http.timeout=${100 + changes}s`);
    await waitFor('every HAProxy has a new worker', () =>
      cluster.nodes.every((node) => haproxyPids(node).some((pid) => !before.includes(pid))),
    );
  };
  return { name: 'change another route, without and with a reload', run };
}

/** Waits until every node serves another certificate than it did at the previous time of this step. */
function renewal(site: Site, firstSerial: string | undefined): Step {
  let previous = firstSerial;
  const run = async (cluster: E2eCluster): Promise<void> => {
    previous = await waitFor('the certificate is renewed', async () => {
      const answers = await Promise.all(addressesOf(cluster).map((address) => visit(address, site)));
      return answers.every(({ serial }) => serial !== previous) && answers[0]?.serial;
    });
  };
  return { name: 'renew the certificate', run };
}

/** Returns the steps of one round of the soak test; rounds take the nodes in turn. */
function roundOf(i: number): Step[] {
  const node = MANAGERS[i % MANAGERS.length] as string;
  return [
    update('start-first'),
    interrupt(node, 'kill'),
    scale(2 * REPLICAS),
    interrupt(node, 'stop'),
    scale(REPLICAS),
    drain(node),
    update('stop-first'),
  ];
}

/** 20 updates and 20 scalings; each node is drained, killed and restarted at least three times. */
const SOAK_STEPS = Array.from({ length: 10 }, (_, i) => roundOf(i)).flat();

test.serial(
  'traffic: no request fails while a service is updated and managers are killed in turn',
  async (t) => {
    t.timeout(10 * 60_000);
    await withSharedManagers(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await createWeb(cluster, REPLICAS, ['-p', '8080:80']);
      await using traffic = new Traffic(addressesOf(cluster), 8080, 1);
      const killed = sized({ short: [await cluster.leader('m1')], full: [...MANAGERS] });
      for (const node of killed) await interrupt(node, 'kill').run(cluster);
      await traffic.stop();
      t.log(`${traffic.answered} requests answered`);
      t.deepEqual(traffic.failures, []);
    });
  },
);

const soak = SOAK_REQUESTS > 0 ? test.serial : test.serial.skip;
/** Before a release, one round runs. */
const soakOrRound = SOAK_REQUESTS > 0 ? test.serial : releaseTest;

soakOrRound(
  'soak: no request by HTTPS fails or runs twice while services, routes, certificates, nodes and daemons change',
  async (t) => {
    t.timeout(24 * 60 * 60_000);
    await withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
      await using authority = await startAuthority(cluster, { lifetimeSeconds: CERTIFICATE_SECONDS });
      const executions = join(cluster.folder, 'executions');
      writeFileSync(executions, '');
      await createLoadedWeb(cluster, [
        ...['--label', `shoal.http.host=${HOST}`, '--update-monitor', '1s', '--restart-delay', '0s'],
        ...[`--mount=type=bind,source=${executions},target=/executions`, '--env=EXECUTIONS=/executions'],
        // All nodes of this machine see the same file.
        '--label=shoal.host-folder.follow=false',
      ]);
      const other = ['--name', 'other', '--label', 'shoal.http.host=other.test', 'web:1'];
      await cluster.docker('m1', 'service', 'create', '-d', ...other);
      const site = { host: HOST, root: authority.root };
      const [first] = await untilServed(cluster, site);
      const ofRoutes = [changeOtherRoute(site), renewal(site, first?.serial)].map((step) =>
        withWebSockets(site, step),
      );
      const rounds = MANAGERS.map((_, i) => [...roundOf(i), killLeader, ...ofRoutes]);
      await repeatUnderLoad(t, cluster, rounds, { hosts: addressesOf(cluster), site });
      await killTasksUnderLoad(t, cluster, { hosts: addressesOf(cluster), site });
      const ids = readFileSync(executions, 'latin1').trimEnd().split('\n');
      t.log(`${ids.length} POSTs ran`);
      t.is(new Set(ids).size, ids.length, 'no POST runs twice');
      t.log(`${authority.counts().certificates} certificates issued`);
    });
  },
);

soak('soak: no request to published ports fails while services, nodes and daemons change', async (t) => {
  t.timeout(24 * 60 * 60_000);
  await withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
    await createLoadedWeb(cluster, PUBLISHED);
    await repeatUnderLoad(t, cluster, [SOAK_STEPS], { hosts: addressesOf(cluster) });
  });
});

async function createLoadedWeb(cluster: E2eCluster, options: readonly string[]): Promise<void> {
  await buildWebImage(cluster, 'm1', '1');
  const args = ['--name', 'web', '--replicas', String(REPLICAS), ...options, ...loadedServer()];
  await cluster.docker('m1', 'service', 'create', '-q', ...args);
}

/** Runs the whole first round, then the steps of all rounds in turn until SOAK_REQUESTS are answered. */
async function repeatUnderLoad(
  t: ExecutionContext,
  cluster: E2eCluster,
  rounds: readonly (readonly Step[])[],
  order: LoadOrder,
): Promise<void> {
  await using load = new Load({ ...order, perSecond: SHARE * (await highestRate(order)) });
  const untilMs = performance.now() + SOAK_MINUTES * 60_000;
  const [steps, stepsMin] = [rounds.flat(), rounds[0]?.length ?? 0];
  for (let i = 0; (i < stepsMin || load.answered < SOAK_REQUESTS) && performance.now() < untilMs; i++) {
    const { name, run } = steps[i % steps.length] as Step;
    const failedBefore = load.count.failures.length;
    await run(cluster);
    report(name, load, failedBefore);
  }
  const { answered, repeated, failures } = await load.stop();
  t.log({ ...answered, repeated });
  if (failures.length > 0 && order.site) t.log(await proxyEvidence(cluster));
  t.true(Object.values(answered).every((count) => count > 0));
  t.deepEqual(failures, []);
}

/** The requests that a killed task has taken may fail. */
async function killTasksUnderLoad(t: ExecutionContext, cluster: E2eCluster, order: LoadOrder): Promise<void> {
  await using load = new Load(order);
  for (let kills = 0; kills < KILLS; kills++) {
    const before = load.answered;
    await waitFor('further answers', () => load.answered > before + 500);
    const node = MANAGERS[kills % MANAGERS.length] as string;
    const [container] = await cluster.lines(node, 'ps', '-q', '--filter=name=web');
    if (container !== undefined) await cluster.docker(node, 'kill', container);
  }
  t.log(`${(await load.stop()).failures.length} requests failed with their task`);
}

function addressesOf(cluster: E2eCluster): string[] {
  return MANAGERS.map((name) => cluster.node(name).address);
}

/** Returns the requests per second that this machine can answer while nothing changes. */
async function highestRate(order: LoadOrder): Promise<number> {
  await using load = new Load(order);
  await waitFor('first answers', () => load.answered > 0);
  const warmAtMs = performance.now() + WARM_UP_MS;
  await waitFor('a warm-up', () => performance.now() > warmAtMs);
  const [before, startedAtMs] = [load.answered, performance.now()];
  await waitFor('a measurement', () => performance.now() - startedAtMs > MEASURE_MS);
  const perSecond = ((load.answered - before) * 1_000) / (performance.now() - startedAtMs);
  console.log(`${Math.round(perSecond)} requests per second are possible`);
  return perSecond;
}

function report(step: string, { answered, count }: Load, failedBefore: number): void {
  const now = new Date().toISOString();
  console.log(`${now} ${step}: ${answered} requests answered, ${count.failures.length} failed`);
  for (const failure of count.failures.slice(failedBefore, failedBefore + 5)) console.log(`  ${failure}`);
}
