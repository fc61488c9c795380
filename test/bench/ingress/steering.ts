import { Agent } from 'node:http';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Site } from '#deploy/demo/site.ts';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { clusterSite, untilServed } from '#test/support/e2e/https/routes.ts';
import { ask, type Question, successful, trusting, visit } from '#test/support/e2e/https/site.ts';
import { loadedServer } from '#test/support/e2e/load/load.ts';
import { waitFor } from '#test/support/wait-for.ts';
import type { Sides } from '../network/comparison.ts';
import type { Sample } from '../subject.ts';
import type { IngressLab } from './ingress-lab.ts';
import { addLabels, createRouted, inspect, nowMs, runningTasks, timeOf, update } from './service-api.ts';

const THREE_NODES = { managers: 1, workers: 2 };
const HOST = 'web.localhost';
const REPLICAS = 3;
const PUBLISHED_PORT = 8_080;
const REQUESTS_PER_SECOND = 20;
const SLEEPERS = 5;
const POLL_MS = 50;

/** Sends REQUESTS_PER_SECOND, to the nodes in turn, until it is disposed. */
class SteadyClients implements Disposable {
  failed = 0;
  readonly #timer: NodeJS.Timeout;
  readonly #agent: Agent;

  constructor({ nodes }: E2eCluster, question: Omit<Question, 'address'>) {
    let sent = 0;
    this.#agent = question.agent;
    this.#timer = setInterval(() => {
      const address = nodes[sent++ % nodes.length]?.address ?? '';
      ask({ ...question, address })
        .then(successful)
        .catch(() => this.failed++);
    }, 1_000 / REQUESTS_PER_SECOND);
  }

  [Symbol.dispose](): void {
    clearInterval(this.#timer);
    this.#agent.destroy();
  }
}

export async function createWeb(cluster: E2eCluster, options: readonly string[]): Promise<Site> {
  const common = ['--name=web', `--replicas=${REPLICAS}`, `--label=shoal.http.host=${HOST}`];
  await cluster.docker('m1', 'service', 'create', '-d', ...common, ...options, ...loadedServer());
  await waitFor('all tasks run', async () => (await runningTasks(cluster, 'web')).length === REPLICAS);
  const site = await clusterSite(cluster, HOST);
  await untilServed(cluster, site);
  return site;
}

/** Measures the time from an update until its rollback, if the canary gets a tenth of the requests and fails every third. */
export async function canaryReturn(lab: IngressLab, signal: AbortSignal): Promise<Sample[]> {
  const cluster = await lab.cluster(THREE_NODES);
  const { host, root } = await createWeb(cluster, [
    '--update-order=start-first',
    ...['--label=shoal.update.canary=1', '--label=shoal.update.canary.weight=10%'],
  ]);
  using _clients = new SteadyClients(cluster, { host, agent: trusting(root, { keepAlive: true }) });
  const askedAtMs = await update(cluster, 'web', ({ TaskTemplate: task }) => ({
    TaskTemplate: { ...task, ContainerSpec: { ...task.ContainerSpec, Env: ['FAIL_EVERY=3'] } },
  }));
  const goesBack = async (): Promise<boolean> =>
    (await inspect(cluster, 'web')).UpdateStatus?.State.startsWith('rollback') === true;
  return [{ figure: 'canary-return', value: (await timeOf(goesBack, POLL_MS, signal)) - askedAtMs }];
}

/** Measures the first request to services that have been scaled to zero, with its handshake. */
export async function zeroToAnswer(lab: IngressLab, signal: AbortSignal): Promise<Sample[]> {
  const cluster = await lab.cluster(THREE_NODES);
  const names = Array.from({ length: SLEEPERS }, (_, i) => `idle${i}`);
  for (const name of names) await createRouted(cluster, name, 1);
  const { root } = await clusterSite(cluster, HOST);
  for (const name of names) await untilServed(cluster, { host: `${name}.localhost`, root });
  for (const name of names) await addLabels(cluster, name, { 'shoal.autoscale.idle': '2s' });
  for (const name of names)
    await waitFor(`${name} has stopped`, async () => (await runningTasks(cluster, name)).length === 0);
  const samples: Sample[] = [];
  for (const [index, name] of names.entries()) {
    await sleep(500, undefined, { signal });
    const askedAtMs = nowMs();
    await visit(cluster.nodes[index % cluster.nodes.length]?.address ?? '', {
      host: `${name}.localhost`,
      root,
    });
    samples.push({ figure: 'zero-to-answer', value: nowMs() - askedAtMs });
  }
  return samples;
}

/** Measures an update while clients keep their connections: to a route, and to a published port of a service without one. */
export async function updateWithKeptConnections(lab: IngressLab, signal: AbortSignal): Promise<Sides> {
  const cluster = await lab.cluster(THREE_NODES);
  const options = ['--update-order=start-first', '--update-parallelism=0', `--publish=${PUBLISHED_PORT}:80`];
  const { host, root } = await createWeb(cluster, options);
  const ours = await timedUpdate(cluster, { host, agent: trusting(root, { keepAlive: true }) }, signal);
  await update(cluster, 'web', () => ({ Labels: {} }));
  const agent = new Agent({ keepAlive: true });
  return { ours, theirs: await timedUpdate(cluster, { host, agent, port: PUBLISHED_PORT }, signal) };
}

async function timedUpdate(
  cluster: E2eCluster,
  question: Omit<Question, 'address'>,
  signal: AbortSignal,
): Promise<Sample[]> {
  using clients = new SteadyClients(cluster, question);
  await sleep(1_000, undefined, { signal });
  const old = new Set((await runningTasks(cluster, 'web')).map(({ ID }) => ID));
  const askedAtMs = await update(cluster, 'web', ({ TaskTemplate: task }) => ({
    TaskTemplate: { ...task, ForceUpdate: (task.ForceUpdate ?? 0) + 1 },
  }));
  const isReplaced = async (): Promise<boolean> => {
    const tasks = await runningTasks(cluster, 'web');
    return tasks.length === REPLICAS && !tasks.some(({ ID }) => old.has(ID));
  };
  return [
    { figure: 'update-kept', value: (await timeOf(isReplaced, POLL_MS, signal)) - askedAtMs },
    { figure: 'update-kept-failed', value: clients.failed },
  ];
}
