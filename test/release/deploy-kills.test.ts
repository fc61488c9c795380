import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import test, { type ExecutionContext } from 'ava';
import { LoadMeter } from '#deploy/demo/load-meter.ts';
import { randomInt, seededRandom } from '#proto/base/random.ts';
import type { DockerAnswer } from '#test/support/docker-cli.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** SHOAL_TEST_SEED=n repeats the runs from number n on: their versions and choices, but not their exact timing. */
const KILLS = Number(process.env['SHOAL_TEST_KILLS'] ?? 6);
const SEED = Number(process.env['SHOAL_TEST_SEED'] ?? 1);

const PROJECT = join(import.meta.dirname, '../data/deploy-kills');
/** While the manager with this tag is away, the others ask its registry. This one refuses at once. */
const IMAGE = '127.0.0.1:5000/web:1';
const STACK = 'shop';
const MANAGERS = ['m1', 'm2', 'm3'];
const PORTS = [8080, 8081];
const REPLICAS = { api: 2, web: 3, worker: 3 };
/** Requests per second to each port of each node. */
const LOAD = 10;
const TASK_FORMAT = '{{.Name}} on {{.Node}}: {{.CurrentState}} {{.Error}}';
const RUN_MS_MAX = 300_000;
/** The values of FAULT in turn. An empty one is a good version. */
const FAULTS = ['', 'migration-fails', '', 'web-crashes', 'worker-crashes-late', '', 'web-unhealthy'];

interface Version {
  readonly VERSION: string;
  readonly FAULT: string;
}

interface TaskSpecJson {
  readonly ContainerSpec: { readonly Env?: readonly string[] };
}

interface ServiceJson {
  readonly ID: string;
  readonly Spec: { readonly Name: string; readonly TaskTemplate: TaskSpecJson };
}

interface TaskJson {
  readonly ServiceID: string;
  readonly DesiredState: string;
  readonly Spec: TaskSpecJson;
  readonly Status: { readonly State: string };
}

test(`leader killed in ${KILLS} deployments: the stack is wholly new or wholly old as the exit status says, and no request fails`, async (t) => {
  t.timeout((KILLS + 1) * RUN_MS_MAX);
  await withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
    await cluster.docker('m1', 'tag', await buildWebImage(cluster, 'm1', '1'), IMAGE);
    await timeDeployment(t, cluster, 'first');
    const runs = new Runs(t, cluster, await timeDeployment(t, cluster, '0'));
    const urls = cluster.nodes.flatMap(({ address }) => PORTS.map((port) => `http://${address}:${port}/`));
    await using load = await LoadMeter.start(urls, LOAD);
    for (let seed = SEED; seed < SEED + KILLS; seed++) {
      await runs.run(seed);
      if (load.counts.failed > 0)
        t.log(await cluster.docker('m1', 'stack', 'ps', '--no-trunc', '--format', TASK_FORMAT, STACK));
      t.is(load.counts.failed, 0, `SHOAL_TEST_SEED=${seed}: ${load.counts.lastFailure}`);
    }
    const { sent, answered, lastFailure } = await load.finish();
    t.log(`${answered} of ${sent} requests were answered`);
    t.is(answered, sent, lastFailure);
  });
});

function deploy(cluster: E2eCluster, node: string, version: Version): Promise<DockerAnswer> {
  return cluster.tryShoal(node, ['deploy', '--observe', '3s', STACK], { ...version }, PROJECT);
}

/** Deploys a good version without a kill, and returns the milliseconds that it took. */
async function timeDeployment(t: ExecutionContext, cluster: E2eCluster, VERSION: string): Promise<number> {
  const startedAtMs = performance.now();
  const { code, out, err } = await deploy(cluster, 'm1', { VERSION, FAULT: '' });
  t.is(code, 0, out + err);
  return performance.now() - startedAtMs;
}

/** Deploys one version after another, and kills the leader during each. */
class Runs {
  readonly #t: ExecutionContext;
  readonly #cluster: E2eCluster;
  /** How long an update takes without a kill. */
  readonly #usualMs: number;
  #running = '0';

  constructor(t: ExecutionContext, cluster: E2eCluster, usualMs: number) {
    this.#t = t;
    this.#cluster = cluster;
    this.#usualMs = usualMs;
  }

  async run(seed: number): Promise<void> {
    const [t, random] = [this.#t, seededRandom(seed)];
    const version = { VERSION: String(seed), FAULT: FAULTS[(seed - 1) % FAULTS.length] ?? '' };
    const client = MANAGERS[randomInt(random, MANAGERS.length)] as string;
    // A failed migration ends its deployment early.
    const afterMs = randomInt(
      random,
      Math.round(this.#usualMs / (version.FAULT === 'migration-fails' ? 3 : 1)),
    );
    const leader = await this.#cluster.leader(client);
    const steps = [this.#deployAndCheck(client, leader, version), this.#restart(leader, afterMs)] as const;
    // After a failed check, the cluster must not be removed while a daemon starts.
    await Promise.allSettled(steps);
    const [{ code, out, err }] = await Promise.all(steps);
    const what = `SHOAL_TEST_SEED=${seed}: ${version.FAULT || 'good'}, client at ${client}, ${leader} killed after ${afterMs} ms`;
    t.log(`${what}: exit ${code}`);
    if (version.FAULT !== '') t.not(code, 0, `${what}\n${out}${err}`);
    // A client that loses its own daemon before it has submitted anything may give up.
    else if (client !== leader || /Deployment \d/i.test(out)) t.is(code, 0, `${what}\n${out}${err}`);
    await this.#checkVersion(client, `${what}\n${out}${err}`);
  }

  /** Also checks the stack at the moment at which the client ends, when the killed manager may still be away. */
  async #deployAndCheck(client: string, leader: string, version: Version): Promise<DockerAnswer> {
    const answer = await deploy(this.#cluster, client, version);
    if (answer.code === 0) this.#running = version.VERSION;
    const survivor = MANAGERS.find((name) => name !== leader) as string;
    await this.#checkVersion(survivor, `version ${version.VERSION}\n${answer.out}${answer.err}`);
    return answer;
  }

  async #restart(leader: string, afterMs: number): Promise<void> {
    await sleep(afterMs);
    await this.#cluster.kill(leader);
    await this.#cluster.start(leader);
    await waitFor(`${leader} is back`, () => this.#cluster.allReady(leader));
  }

  async #checkVersion(node: string, what: string): Promise<void> {
    const [cluster, version] = [this.#cluster, this.#running];
    const found = await waitFor('a manager answers', () => versionsIn(cluster, node));
    const expected = Object.entries(REPLICAS).map(([name, replicas]) => [
      name,
      { spec: version, tasks: Array.from({ length: replicas }, () => version) },
    ]);
    const others = { migrate: { spec: version, tasks: [] }, db: { spec: '', tasks: [''] } };
    this.#t.deepEqual(found, { ...Object.fromEntries(expected), ...others }, what);
    for (const port of PORTS) this.#t.is(await cluster.ask(node, port), `version ${version}`, what);
  }
}

/** Returns for each service the version of its spec, and those of the tasks that run and are to go on. */
async function versionsIn(cluster: E2eCluster, node: string): Promise<Record<string, object>> {
  const services = await cluster.get<ServiceJson[]>(node, '/services');
  const tasks = (await cluster.get<TaskJson[]>(node, '/tasks')).filter(
    ({ DesiredState, Status }) => DesiredState === 'running' && Status.State === 'running',
  );
  const entries = services.map(({ ID, Spec }): [string, object] => [
    Spec.Name.slice(STACK.length + 1),
    {
      spec: versionOf(Spec.TaskTemplate),
      tasks: tasks.filter(({ ServiceID }) => ServiceID === ID).map((task) => versionOf(task.Spec)),
    },
  ]);
  return Object.fromEntries(entries);
}

function versionOf({ ContainerSpec }: TaskSpecJson): string {
  return (
    ContainerSpec.Env?.find((variable) => variable.startsWith('VERSION='))?.slice('VERSION='.length) ?? ''
  );
}
