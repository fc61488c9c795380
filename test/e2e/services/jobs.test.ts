import type { ExecutionContext } from 'ava';
import type { E2eCluster } from '#test/support/e2e/e2e-cluster.ts';
import { withSharedPair } from '#test/support/e2e/shared-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { IS_RELEASE, releaseTest } from '#test/support/suite.ts';
import { waitFor } from '#test/support/wait-for.ts';

releaseTest(
  'jobs: the client waits until all completions, and each update runs the job again; another service follows its load',
  async (t) => {
    await withSharedPair(t, async (cluster) => {
      await buildWebImage(cluster, 'm1', '1');
      await createLoaded(cluster);
      await completesReplicatedJob(t, cluster);
      await repeatsFailedTask(t, cluster);
      await runsOnEveryNode(t, cluster);
      await logsWholeLines(t, cluster);
      await waitsForItsSchedule(t, cluster);
      if (IS_RELEASE) await waitsBehindAnotherRun(t, cluster);
      await hasFollowedItsLoad(t, cluster);
    });
  },
);

/** Creates a service whose first task uses more than twice the memory that it should. */
async function createLoaded(cluster: E2eCluster): Promise<void> {
  const labels = ['max=2', 'memory=5%'].flatMap((label) => ['--label', `shoal.autoscale.${label}`]);
  const script = 'head -c 8388608 /dev/zero > /dev/shm/load; sleep 1000';
  const opts = ['--detach', '--name', 'loaded', '--limit-memory', '64m', ...labels];
  await cluster.docker('m1', 'service', 'create', ...opts, 'web:1', 'sh', '-c', script);
}

/** The jobs take most of the time until the load of a new task counts. */
async function hasFollowedItsLoad(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const load = (): Promise<string> => cluster.shoal('m1', ['service', 'load', 'loaded']);
  await waitFor('the service has scaled itself', async () =>
    /scaled from 1 to 2 at .*: memory [\d.]+% of the \w+, target 5%/.test(await load()),
  );
  t.regex(await load(), /^NAME +NODE +CPU +MEMORY +CONNECTIONS\/S\nloaded\.1 +\w1 +[\d.]+% +[\d.]+MB +0\.0/);
}

/** Creates a job and waits for its end, as the client does without `--detach`. */
function createJob(
  cluster: E2eCluster,
  name: string,
  mode: readonly string[],
  script: string,
): Promise<string> {
  const opts = ['--name', name, ...mode, '--restart-delay', '0s'];
  return cluster.docker('m1', 'service', 'create', ...opts, 'web:1', 'sh', '-c', script);
}

/** Nodes record a line of more than 8 KiB in pieces. */
async function logsWholeLines(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await createJob(cluster, 'talker', ['--mode', 'global-job'], 'printf "%020000d\\nlast" 0');
  const lines = await cluster.lines('m1', 'service', 'logs', 'talker');
  const texts = lines.map((line) => line.replace(/^talker\S+ +\| /, '').replace(/^0{20000}$/, 'long'));
  t.deepEqual(texts.sort(), ['last', 'last', 'long', 'long']);
}

function statesOf(cluster: E2eCluster, name: string): Promise<string[]> {
  return cluster.lines('m1', 'service', 'ps', '--format', '{{.DesiredState}} {{.CurrentState}}', name);
}

async function replicasOf(cluster: E2eCluster, name: string): Promise<string> {
  return cluster.docker(
    'm1',
    'service',
    'ls',
    '--filter',
    `name=${name}`,
    '--format',
    '{{.Mode}} {{.Replicas}}',
  );
}

async function completesReplicatedJob(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const mode = ['--mode', 'replicated-job', '--replicas', '3', '--max-concurrent', '2'];
  t.regex(await createJob(cluster, 'batch', mode, 'true'), /job complete/);
  t.is(await replicasOf(cluster, 'batch'), 'replicated job 0/2 (3/3 completed)');
  const states = await statesOf(cluster, 'batch');
  t.is(states.filter((state) => state.startsWith('Complete Complete')).length, 3);
  t.regex(await cluster.docker('m1', 'service', 'update', '--force', 'batch'), /job complete/);
  t.is((await statesOf(cluster, 'batch')).length, 6);
}

async function repeatsFailedTask(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  // The volume outlives the first container, which therefore fails and the second does not.
  const mode = ['--mode', 'replicated-job', '--constraint', 'node.hostname==m1'];
  const volume = ['--mount', 'type=volume,source=tries,target=/tries'];
  await createJob(cluster, 'retry', [...mode, ...volume], 'test -e /tries/1 || { touch /tries/1; exit 3; }');
  const states = await statesOf(cluster, 'retry');
  t.deepEqual(states.map((state) => state.split(' ').slice(0, 2).join(' ')).sort(), [
    'Complete Complete',
    'Shutdown Failed',
  ]);
}

async function runsOnEveryNode(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  await createJob(cluster, 'each', ['--mode', 'global-job'], 'true');
  t.is(await replicasOf(cluster, 'each'), 'global job 0/0 (2/2 completed)');
}

async function waitsForItsSchedule(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const mode = ['--mode', 'replicated-job', '--detach', '--label', 'shoal.schedule=0 0 29 2 *'];
  await createJob(cluster, 'yearly', mode, 'true');
  t.is(await replicasOf(cluster, 'yearly'), 'replicated job 0/1 (0/1 completed)');
  for (const runs of [1, 2]) {
    t.regex(await cluster.docker('m1', 'service', 'update', '--force', 'yearly'), /job complete/);
    t.is((await statesOf(cluster, 'yearly')).filter((state) => state.startsWith('Complete')).length, runs);
  }
}

/** The client of a forced run sees its end, although the job is updated again before that run starts. */
async function waitsBehindAnotherRun(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const mode = ['--mode', 'replicated-job', '--detach', '--label', 'shoal.schedule=0 0 29 2 *'];
  const gate = ['--constraint', 'node.hostname==m1', '--mount', 'type=volume,source=gate,target=/gate'];
  await createJob(cluster, 'queued', [...mode, ...gate], 'until test -e /gate/open; do sleep 0.1; done');
  const update = (...opts: string[]) => cluster.docker('m1', 'service', 'update', ...opts, 'queued');
  await update('--detach', '--force');
  await waitFor('the first run', async () => /Running/.test((await statesOf(cluster, 'queued')).join()));
  const forced = update('--force');
  const count = ['service', 'inspect', '--format', '{{.Spec.TaskTemplate.ForceUpdate}}', 'queued'];
  await waitFor('the second run is forced', async () => (await cluster.docker('m1', ...count)) === '2');
  await update('--detach', '--env-add', 'LATER=1');
  await cluster.docker('m1', 'run', '--rm', '--volume', 'gate:/gate', 'web:1', 'touch', '/gate/open');
  t.regex(await forced, /job complete/);
  t.is(
    (await statesOf(cluster, 'queued')).filter((state) => state.startsWith('Complete Complete')).length,
    2,
  );
}
