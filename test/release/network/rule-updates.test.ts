import test from 'ava';
import type { ServiceJson } from '#proto/api/docker.ts';
import type { RefusalsView } from '#proto/api/network.ts';
import { withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { runningTasks } from '#test/support/e2e/e2e-tasks.ts';
import { Traffic } from '#test/support/e2e/traffic.ts';
import { RulesLab, STACK } from '#test/support/network-rules/lab.ts';
import { waitFor } from '#test/support/wait-for.ts';

const PORT = 8_080;
const REPLICAS = 3;

/** Each request to `web` makes a connection to `api`. */
function specOf(lab: RulesLab, name: 'web' | 'api', version: number) {
  const isWeb = name === 'web';
  const rules = isWeb
    ? { allowFrom: `${lab.outside.nameserver}:${PORT}`, allowTo: 'api:80' }
    : { allowFrom: 'web:80', allowTo: 'none' };
  const service = { name, networks: ['front'], node: '', published: 0, enforce: true, ...rules } as const;
  const spec = lab.specOf(service, { VERSION: `${version}`, ...(isWeb && { BACKEND: 'api' }) });
  const Healthcheck = {
    Test: ['CMD', 'test', '-e', '/control.sock'],
    Interval: 5e8,
    StartPeriod: 60e9,
    StartInterval: 2e8,
  };
  return {
    ...spec,
    TaskTemplate: {
      ...spec.TaskTemplate,
      ContainerSpec: { ...spec.TaskTemplate.ContainerSpec, Healthcheck },
      Placement: {},
    },
    Mode: { Replicated: { Replicas: REPLICAS } },
    UpdateConfig: { Parallelism: 1, Order: version % 2 === 0 ? 'start-first' : 'stop-first', Monitor: 1e9 },
    EndpointSpec: { Ports: isWeb ? [{ TargetPort: PORT, PublishedPort: PORT }] : [] },
  };
}

test.serial('network rules: rolling updates of a server and of its allowed client fail no request', (t) =>
  withCluster(t, { managers: 1, workers: 2 }, async (cluster) => {
    using lab = await RulesLab.open(cluster);
    const names = ['api', 'web'] as const;
    const tasksOf = (name: string) => runningTasks(cluster, 'm1', `${STACK}_${name}`);
    for (const name of names) await lab.create(specOf(lab, name, 1));
    for (const name of names)
      await waitFor(`${name} runs`, async () => (await tasksOf(name)).length === REPLICAS);
    for (const { name } of cluster.nodes) await waitFor(`${name} responds`, () => cluster.ask(name, PORT));

    await using traffic = new Traffic(
      cluster.nodes.map(({ address }) => address),
      PORT,
      2,
      2,
    );
    for (const version of [2, 3]) {
      const old = (await Promise.all(names.map(tasksOf))).flat();
      for (const name of names) await lab.update(specOf(lab, name, version));
      for (const name of names)
        await waitFor(`${name} has only new tasks`, async () => {
          const { UpdateStatus } = await cluster.get<ServiceJson>('m1', `/services/${STACK}_${name}`);
          return (
            UpdateStatus?.State === 'completed' && (await tasksOf(name)).every((id) => !old.includes(id))
          );
        });
    }
    await traffic.stop();
    t.log(`${traffic.answered} requests`);
    t.deepEqual(traffic.failures.slice(0, 10), []);
    t.true(traffic.answered > 100);
    t.deepEqual((await cluster.get<RefusalsView>('m1', '/shoal/network/refused')).Refusals, []);
  }),
);
