import { get } from 'node:http';
import test, { type ExecutionContext } from 'ava';
import type { EventJson } from '#proto/api/docker.ts';
import type { ChartView, ClusterLoadView } from '#proto/api/observing.ts';
import { type E2eCluster, withCluster } from '#test/support/e2e/e2e-cluster.ts';
import { buildWebImage } from '#test/support/e2e/web-image.ts';
import { waitFor } from '#test/support/wait-for.ts';

// A minute of history takes a minute.
test.serial(
  'history: load and events reach a manager that was away, and outlive the leader and their service',
  async (t) => {
    await withCluster(t, { managers: 3, workers: 0 }, async (cluster) => {
      t.is(await cluster.leader('m1'), 'm1');
      await buildWebImage(cluster, 'm1', '1');
      await cluster.kill('m3');
      await createServices(cluster);
      await showsCurrentLoad(t, cluster);
      const point = await waitFor('a minute with requests', async () =>
        (await pointsOn(cluster, 'm1')).find(({ Requests }) => Requests),
      );
      await cluster.start('m3');
      await waitFor('m3 has the minute', async () =>
        (await pointsOn(cluster, 'm3')).some(({ At }) => At === point.At),
      );
      await cluster.kill('m1');
      await waitFor('a new leader answers', () => cluster.docker('m3', 'service', 'rm', 'web'));
      for (const node of ['m2', 'm3']) {
        t.deepEqual(
          (await pointsOn(cluster, node)).find(({ At }) => At === point.At),
          point,
        );
        const ends = await eventsOn(cluster, node, 'service=hog', 'type=task');
        t.like(ends, [
          {
            Action: 'fail',
            Actor: { Attributes: { 'node.name': 'm2', exitCode: '137', oomKilled: 'true' } },
          },
        ]);
        t.is(ends.length, 1);
      }
      await showsCharts(t, cluster);
      await cluster.start('m1');
      t.is((await eventsOn(cluster, 'm1', 'type=container', 'event=start', 'image=web')).length, 1);
      await waitFor(
        'm1 has the removal',
        async () => (await eventsOn(cluster, 'm1', 'service=web', 'event=remove')).length === 1,
      );
      await waitFor(
        'the new leader measures',
        async () => (await cluster.get<ClusterLoadView>('m3', '/shoal/load')).At,
      );
    });
  },
);

async function createServices(cluster: E2eCluster): Promise<void> {
  const create = (name: string, node: string, ...rest: string[]): Promise<string> =>
    cluster.docker(
      'm1',
      'service',
      'create',
      '-d',
      '--name',
      name,
      '--constraint',
      `node.hostname==${node}`,
      ...rest,
    );
  await create(
    'web',
    'm1',
    '--label',
    'shoal.http.host=web.test',
    '--label',
    'shoal.http.https=off',
    'web:1',
  );
  const limits = ['--limit-memory', '8m', '--restart-condition', 'none'];
  await create('hog', 'm2', ...limits, 'web:1', 'sh', '-c', 'a=1; while :; do a=$a$a; done');
}

async function showsCurrentLoad(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const load = await waitFor('web has requests and traffic', async () => {
    await new Promise((resolve, reject) => {
      const opts = { host: cluster.node('m1').address, headers: { host: 'web.test' } };
      get(opts, (response) => response.resume().on('end', resolve)).on('error', reject);
    });
    const now = await cluster.get<ClusterLoadView>('m2', '/shoal/load');
    return now.Services.some(({ Requests, SentBytesPerSecond }) => Requests && SentBytesPerSecond) && now;
  });
  const {
    DiskBytes = 0,
    DiskTotalBytes = 0,
    SentBytesPerSecond = 0,
  } = load.Nodes.find(({ Name }) => Name === 'm1') ?? {};
  t.true(DiskBytes > 0 && DiskTotalBytes > DiskBytes && SentBytesPerSecond > 0);
  const top = await cluster.shoal('m2', ['top']);
  t.log(top);
  t.regex(top, /\nm1 +1 +[\d.]+ of \d+ cores +\S+B of \S+B +\S+B of \S+B +\S+B\/s/);
  t.regex(top, /\nweb +1\/1 +[\d.]+% +\S+[kM]B /);
}

async function showsCharts(t: ExecutionContext, cluster: E2eCluster): Promise<void> {
  const web = await cluster.shoal('m3', ['service', 'load', 'web', '--since', '30m']);
  const node = await cluster.shoal('m3', ['node', 'load', 'm2']);
  t.log(`${web}\n${node}`);
  t.regex(web, /^web \(removed\), .*\nREQ\/S +·+[▁-█].*service remove web$/s);
  t.regex(node, /\nDISK +·+[▁-█].*task fail hog\.1\.\w+, on m2, .*out of memory/s);
  const year = await cluster.tryShoal('m3', ['node', 'load', 'm2', '--since', '365d', '--table']);
  t.regex(year.err, /^WARNING: the history of load is kept for 30 days/);
  t.regex(year.out, /^TIME +CPU +MEMORY +DISK/);
}

async function pointsOn(cluster: E2eCluster, node: string): Promise<ChartView['Points']> {
  return (await cluster.get<ChartView>(node, '/shoal/history/services/web')).Points.filter(
    ({ Seconds }) => Seconds,
  );
}

async function eventsOn(cluster: E2eCluster, node: string, ...filters: string[]): Promise<EventJson[]> {
  const options = [
    '--since',
    '1h',
    '--until',
    '-1s',
    '--format',
    'json',
    ...filters.flatMap((each) => ['-f', each]),
  ];
  return (await cluster.lines(node, 'events', ...options)).map((line) => JSON.parse(line) as EventJson);
}
