import { setTimeout as sleep } from 'node:timers/promises';
import type { Site } from '#deploy/demo/site.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { startAuthority } from '#test/support/e2e/https/authority.ts';
import { clusterSite, untilServed } from '#test/support/e2e/https/routes.ts';
import { ask, successful, trusting } from '#test/support/e2e/https/site.ts';
import { loadedServer } from '#test/support/e2e/load/load.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { benchSize } from '../size.ts';
import type { Sample } from '../subject.ts';
import type { IngressLab } from './ingress-lab.ts';
import { addLabels, createRouted, nowMs, runningTasks, timeOf, update } from './service-api.ts';

const ROUTES = Math.round(1_000 * benchSize());
const CREATED_AT_ONCE = 20;
const CHANGES = 5;
/** Pause before each change, in which the nodes finish the work of the previous one. */
const SETTLE_MS = 700;
/** Handshakes take processor time from the nodes, so they are tried less often than requests on a kept connection. */
const POLL_MS = { handshake: 30, request: 2 };

/** Measures changes of routes and tasks on three managers that serve ROUTES other routes. */
export async function amongManyRoutes(lab: IngressLab, signal: AbortSignal): Promise<Sample[]> {
  const cluster = await lab.cluster({ managers: 3, workers: 0 });
  await cluster.docker(
    'm1',
    'service',
    'create',
    '-d',
    '--name=web',
    '--label=shoal.http.host=web.localhost',
    ...loadedServer(),
  );
  const site = await clusterSite(cluster, 'web.localhost');
  await createManyRoutes(cluster, site);
  const samples: Sample[] = [];
  const measure = async (figure: string, change: () => Promise<number>): Promise<void> => {
    await sleep(SETTLE_MS, undefined, { signal });
    samples.push({ figure, value: await change() });
  };
  for (let i = 0; i < CHANGES; i++) {
    await measure('task-added', () => addTask(cluster, site, signal));
    await measure('task-removed', () => removeTask(cluster, site));
    await measure('new-route', () => addRoute(cluster, { ...site, host: `new${i}.localhost` }, signal));
    const options = { timeout: `${100 + i}s` };
    await measure('new-route-reload', () =>
      addRoute(cluster, { ...site, host: `own${i}.localhost` }, signal, options),
    );
  }
  return samples;
}

/** Measures the time from a label to pebble's certificate on three managers. The first one includes HAProxy's start and the account. */
export async function labelToCertificate(lab: IngressLab, signal: AbortSignal): Promise<Sample[]> {
  const cluster = await lab.cluster({ managers: 3, workers: 0 });
  const { root } = lab.use(await startAuthority(cluster));
  await cluster.docker('m1', 'service', 'create', '-d', '--name=web', 'web:1');
  await waitFor('the task runs', async () => (await runningTasks(cluster, 'web')).length === 1);
  const samples: Sample[] = [];
  for (let i = 0; i <= CHANGES; i++) {
    const value = await addRoute(cluster, { host: `site${i}.test`, root }, signal);
    samples.push({ figure: i === 0 ? 'certificate-first' : 'certificate', value });
  }
  return samples;
}

/** The services have no tasks, which a single machine could not run. Each has a certificate of its own. */
async function createManyRoutes(cluster: E2eCluster, site: Site): Promise<void> {
  const names = Array.from({ length: ROUTES }, (_, i) => `s${i}`);
  const waiting = names.values();
  const createWaiting = async (): Promise<void> => {
    for (const name of waiting) await createRouted(cluster, name, 0);
  };
  await Promise.all(Array.from({ length: CREATED_AT_ONCE }, createWaiting));
  await untilServed(cluster, site);
  await waitFor('every route has its certificate', async () => {
    const lines = (await cluster.shoal('m1', ['certificate', 'ls'])).split('\n');
    return lines.filter((line) => /\bvalid\b/.test(line)).length > ROUTES;
  });
  await addLabels(cluster, 'web', { 'shoal.http.last.host': 'last.localhost' });
  await untilServed(cluster, { ...site, host: 'last.localhost' });
}

/** Adds a route to `web`. Returns the time until every node answers for it with a valid certificate. */
async function addRoute(
  cluster: E2eCluster,
  { host, root }: Site,
  signal: AbortSignal,
  options: Readonly<Record<string, string>> = {},
): Promise<number> {
  const labels = Object.entries({ host, ...options }).map(
    ([key, value]) => [`shoal.http.${host.split('.')[0]}.${key}`, value] as const,
  );
  const agent = trusting(root);
  const askedAtMs = await addLabels(cluster, 'web', Object.fromEntries(labels));
  const times = cluster.nodes.map(({ address }) =>
    timeOf(async () => (await ask({ address, host, agent })).status === 200, POLL_MS.handshake, signal),
  );
  return Math.max(...(await Promise.all(times))) - askedAtMs;
}

/** Returns for each node a function that tells which task answers its next request. */
function taskProbes({ nodes }: E2eCluster, { host, root }: Site): (() => Promise<unknown>)[] {
  const agent = trusting(root, { keepAlive: true });
  return nodes.map(
    ({ address }) =>
      async () =>
        successful(await ask({ address, host, agent })).headers['x-task'],
  );
}

function scale(cluster: E2eCluster, replicas: number): Promise<number> {
  return update(cluster, 'web', () => ({ Mode: { Replicated: { Replicas: replicas } } }));
}

/** Returns the time from the moment at which a second task runs, as the API shows it, until it has answered through every node. */
async function addTask(cluster: E2eCluster, site: Site, signal: AbortSignal): Promise<number> {
  const probes = taskProbes(cluster, site);
  const [old] = await Promise.all(probes.map((probe) => probe()));
  await scale(cluster, 2);
  const times = await Promise.all(
    probes.map((probe) => timeOf(async () => (await probe()) !== old, POLL_MS.request, signal)),
  );
  const starts = (await runningTasks(cluster, 'web')).map(({ Status }) => Date.parse(Status.Timestamp));
  return Math.max(...times) - Math.max(...starts);
}

/** Returns the time from the request for one task less until that task's last answer through any node. */
async function removeTask(cluster: E2eCluster, site: Site): Promise<number> {
  const lastAnswersMs = new Map<unknown, number>();
  const removed = new AbortController();
  const probing = taskProbes(cluster, site).map(async (probe) => {
    while (!removed.signal.aborted) {
      lastAnswersMs.set(await probe(), nowMs());
      await sleep(POLL_MS.request);
    }
  });
  const removing = async (): Promise<number> => {
    await waitFor('both tasks answer', () => lastAnswersMs.size === 2);
    const askedAtMs = await scale(cluster, 1);
    await waitFor('one task runs', async () => (await runningTasks(cluster, 'web')).length === 1);
    return askedAtMs;
  };
  const [askedAtMs] = await Promise.all([removing().finally(() => removed.abort()), ...probing]);
  return Math.min(...lastAnswersMs.values()) - askedAtMs;
}
