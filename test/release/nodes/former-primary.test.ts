import test from 'ava';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';
import { dropArriving } from '../../chaos/links.ts';

/* Each node has a member, which is the primary while it has the file /primary. It answers on port 7 with the node's name. */

async function inMember(cluster: E2eCluster, node: string, ...command: string[]): Promise<void> {
  const id = await waitFor(
    'the member runs',
    async () => (await cluster.lines(node, 'ps', '-q', '--filter=name=db'))[0],
  );
  await cluster.docker(node, 'exec', id, ...command);
}

async function startMembersAndClient(cluster: E2eCluster): Promise<void> {
  await buildWebImage(cluster, 'm1', '1');
  await cluster.docker('m1', 'swarm', 'update', '--dispatcher-heartbeat=2s');
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', '--attachable', 'members');
  await cluster.docker(
    'm1',
    ...['service', 'create', '-q', '-d', '--name=db', '--replicas=2', '--replicas-max-per-node=1'],
    ...['--network=members', '--hostname={{.Node.Hostname}}', '--stop-signal=SIGKILL'],
    ...['--mount=src=db-{{.Task.Slot}},dst=/data'],
    ...['-l', 'shoal.traffic.check=test -e /primary', '-l', 'shoal.traffic.interval=100ms'],
    ...['web:1', 'nc', '-ll', '-p', '7', '-e', 'hostname'],
  );
  const ask = 'while sleep 0.01; do timeout 1 nc db 7 2>/dev/null; done';
  await cluster.docker(
    'm1',
    'run',
    '-d',
    '--init',
    '--name=client',
    '--network=members',
    'web:1',
    'sh',
    '-c',
    ask,
  );
}

test('traffic check: a primary whose node returns gets connections only if it still passes', async (t) => {
  t.timeout(10 * 60_000);
  await withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    const answers = () => cluster.lines('m1', 'logs', 'client');
    const untilAnswers = async (node: string): Promise<void> => {
      const { length } = await answers();
      await waitFor(`${node} answers`, async () => (await answers()).includes(node, length + 50));
    };
    const stateOfWorker = () => cluster.docker('m1', 'node', 'inspect', '-f', '{{.Status.State}}', 'w1');
    const untilWorkerIs = (state: string) =>
      waitFor(`w1 is ${state}`, async () => (await stateOfWorker()) === state, 90_000);
    const fromWorker = `ip saddr ${cluster.node('w1').address}`;
    await startMembersAndClient(cluster);
    await inMember(cluster, 'w1', 'touch', '/primary');
    await untilAnswers('w1');
    {
      await using _ = await dropArriving(cluster.node('m1'), fromWorker);
      await untilWorkerIs('down');
    }
    await untilWorkerIs('ready');
    await untilAnswers('w1');
    {
      await using _ = await dropArriving(cluster.node('m1'), fromWorker);
      await inMember(cluster, 'w1', 'rm', '/primary');
      await untilWorkerIs('down');
      await inMember(cluster, 'm1', 'touch', '/primary');
      await untilAnswers('m1');
    }
    await untilWorkerIs('ready');
    await untilAnswers('m1');
    const all = await answers();
    t.deepEqual([...new Set(all.slice(all.indexOf('m1')))], ['m1']);
  });
});
