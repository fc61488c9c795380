import test from 'ava';
import { fetchTargets } from '#manager/deployments/plan/images/fetch-targets.ts';
import { countedUsage } from '#manager/leader/usage-counters.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { SimulatedCluster } from '../../../leader/simulated-cluster.ts';
import { deploymentOf, putNode, specOf } from '../../images/image-nodes.ts';

function clusterOf(size: number): SimulatedCluster {
  const cluster = new SimulatedCluster();
  cluster.commit(Array.from({ length: size }, (_, at) => putNode(`n${at}`)));
  cluster.settle();
  return cluster;
}

/** Returns the targets as `IMAGE@NODE`. */
async function targetsOf({ view }: SimulatedCluster, ...services: readonly ServiceSpec[]): Promise<string[]> {
  const deployment = { ...deploymentOf(services), version: 1, createdAtMs: 0, updatedAtMs: 0 };
  const targets = fetchTargets(view, deployment, await countedUsage(view));
  return targets.map(({ image, node }) => `${image}@${node.id}`).sort();
}

test('new services: their images go to the nodes that then get their tasks, and to no others', async (t) => {
  const cluster = clusterOf(100);
  const specs = [specOf('a', 'a:1', { mode: { kind: 'replicated', replicas: 2 } }), specOf('b', 'b:1')];
  const targets = await targetsOf(cluster, ...specs);
  const ids = specs.map((spec) => cluster.service(spec.name, spec));
  cluster.settle();
  const tasks = ids.flatMap((id) => cluster.running(id));
  t.deepEqual(targets, tasks.map((task) => `${cluster.imageOf(task)}@${task.nodeId}`).sort());
});

test('a changed service: its image goes to the node of its task; an unchanged one fetches nothing', async (t) => {
  const cluster = clusterOf(10);
  for (const name of ['a', 'b']) cluster.service(name);
  cluster.settle();
  t.deepEqual(await targetsOf(cluster, specOf('a', 'a:1'), specOf('b', 'b:2')), ['b:2@n1']);
});

test('a changed constraint: the image goes to the new node only', async (t) => {
  const cluster = clusterOf(3);
  cluster.service('a');
  cluster.settle();
  const task = { container: { image: 'a:2' }, placement: { constraints: ['node.hostname==n2'] } };
  t.deepEqual(await targetsOf(cluster, specOf('a', '', { task })), ['a:2@n2']);
});

test('a global service: its image goes to all nodes, except those that are down', async (t) => {
  const cluster = clusterOf(3);
  cluster.nodeState('n1', 'down');
  t.deepEqual(await targetsOf(cluster, specOf('a', 'a:1', { mode: { kind: 'global' } })), [
    'a:1@n0',
    'a:1@n2',
  ]);
});

test('a job fetches for its concurrent tasks, and a service without replicas nothing', async (t) => {
  const job = specOf('job', 'job:1', {
    mode: { kind: 'replicated-job', maxConcurrent: 2, totalCompletions: 9 },
  });
  const idle = specOf('idle', 'idle:1', { mode: { kind: 'replicated', replicas: 0 } });
  t.deepEqual(await targetsOf(clusterOf(5), job, idle), ['job:1@n0', 'job:1@n1']);
});

test("mounted images are fetched too, with the service's login only from the same registry", async (t) => {
  const { view } = clusterOf(1);
  const sources = ['localhost:5000/assets', 'localhost:5001/fonts', 'icons', 'slot:{{.Task.Slot}}'];
  const mounts = sources.map((source, at) => ({ type: 'image', source, target: `/${at}` }) as const);
  const container = { image: 'localhost:5000/a:1', registryAuth: { username: 'user' }, mounts };
  const deployment = deploymentOf([specOf('a', '', { task: { container } })]);
  const stored = { ...deployment, version: 1, createdAtMs: 0, updatedAtMs: 0 };
  t.deepEqual(
    fetchTargets(view, stored, await countedUsage(view)).map(({ image, auth }) => [image, auth?.username]),
    [
      ['localhost:5000/a:1', 'user'],
      ['localhost:5000/assets', 'user'],
      ['localhost:5001/fonts', undefined],
      ['icons', undefined],
    ],
  );
});
