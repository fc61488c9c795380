import { on, once } from 'node:events';
import test from 'ava';
import { WebSocket } from 'ws';
import { serveDashboard } from '#deploy/node/console/live-page.ts';
import { Feed } from '#manager/observe/dashboard/feed.ts';
import type { Change } from '#manager/store/changes.ts';
import type { ClusterSummary } from '#proto/api/live-page.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { mayTake } from '#proto/http/access.ts';
import type { ServicePaths } from '#proto/text/service-paths.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { recordingCheck } from '#test/support/routes.ts';
import { taskStatusIs } from '#test/support/store-changes.ts';

const NODE = 'node1' as NodeId;
const SERVICE = 'service1' as ServiceId;

const CLUSTER: readonly Change[] = [
  {
    kind: 'putNode',
    node: {
      id: NODE,
      spec: { role: 'manager', availability: 'active' },
      role: 'manager',
      status: { state: 'ready' },
    },
  },
  {
    kind: 'putService',
    service: {
      id: SERVICE,
      spec: {
        name: 'web',
        task: { container: { image: 'web:1@sha256:abc' } },
        mode: { kind: 'replicated', replicas: 2 },
      },
    },
  },
];

/** A dashboard on a free port of loopback, over a store with one node and one service. */
async function open(permits = mayTake) {
  const { store } = await openTestStoreWith(CLUSTER);
  const feed = new Feed({ clock: systemClock, store, leader: () => NODE });
  const dashboard = await serveDashboard(
    { host: '127.0.0.1', port: 0 },
    {
      metrics: async () => 'swarm_manager_leader 1\n',
      feed: () => feed,
      hostname: 'm1',
      permits,
      log: nullLog,
      connections: async () => [],
    },
  );
  return {
    store,
    feed,
    url: `http://${dashboard.addresses[0]}`,
    async [Symbol.asyncDispose]() {
      feed[Symbol.dispose]();
      await dashboard[Symbol.asyncDispose]();
    },
  };
}

/** The next picture that satisfies `wanted`. */
async function pictureWith(
  socket: WebSocket,
  wanted: (picture: ClusterSummary) => boolean,
): Promise<ClusterSummary> {
  for await (const [data] of on(socket, 'message')) {
    const picture = JSON.parse(String(data)) as ClusterSummary;
    if (wanted(picture)) return picture;
  }
  throw new Error('the feed ended');
}

test('dashboard: a viewer gets the state of the cluster at once, then every change', async (t) => {
  await using dashboard = await open();
  const socket = new WebSocket(`${dashboard.url.replace('http', 'ws')}/feed`);
  const first = await pictureWith(socket, () => true);
  t.deepEqual(first.services, [
    { id: SERVICE, name: 'web', image: 'web:1', health: 'starting', wanted: 2, running: 0, ports: [] },
  ]);
  t.true(first.nodes[0]?.leader);
  const seen = pictureWith(socket, ({ nodes }) => (nodes[0]?.tasks.length ?? 0) > 0);
  await dashboard.store.update({
    changes: [{ kind: 'createTask', serviceId: SERVICE, slot: 1, nodeId: NODE, desired: 512 }],
  });
  const [task] = (await seen).nodes[0]?.tasks ?? [];
  t.is(task?.name, 'web.1');
  t.true(task?.current);
  socket.close();
});

test('dashboard: shows a completed job as completed, and the problems of the status', async (t) => {
  await using dashboard = await open();
  const { store } = dashboard;
  const job = 'job1' as ServiceId;
  const mode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } as const;
  const spec = { name: 'migrate', task: { container: { image: 'web:1' } }, mode };
  await store.update({ changes: [{ kind: 'putService', service: { id: job, spec } }] });
  await store.update({
    changes: [{ kind: 'createTask', serviceId: job, slot: 1, nodeId: NODE, desired: TaskState.Complete }],
  });
  const [task] = store.view().tasks.byService(job);
  await store.update({
    changes: [
      taskStatusIs(task!.id, TaskState.Complete),
      {
        kind: 'putNode',
        node: {
          id: 'lost' as NodeId,
          spec: { role: 'worker', availability: 'active' },
          role: 'worker',
          status: { state: 'down' },
        },
      },
    ],
  });
  const socket = new WebSocket(`${dashboard.url.replace('http', 'ws')}/feed`);
  t.teardown(() => socket.close());
  t.like(await pictureWith(socket, () => true), {
    services: [{ name: 'migrate', health: 'completed' }],
    problems: [{ Kind: 'node-down' }],
    moreProblems: 0,
  });
});

test('dashboard: a viewer can ask how requests reach a service', async (t) => {
  await using dashboard = await open();
  await dashboard.store.update({
    changes: [{ kind: 'createTask', serviceId: SERVICE, slot: 1, nodeId: NODE, desired: 512 }],
  });
  const paths = (await (await fetch(`${dashboard.url}/paths/${SERVICE}`)).json()) as ServicePaths;
  t.like(paths, { Name: 'web', AnsweredBy: 'm1', Endpoints: [{ Name: 'web.1', Node: NODE, State: 'new' }] });
  t.is((await fetch(`${dashboard.url}/paths/other`)).status, 404);
});

test('dashboard: shows the figures that a load generator reports', async (t) => {
  await using dashboard = await open();
  const socket = new WebSocket(`${dashboard.url.replace('http', 'ws')}/feed`);
  await once(socket, 'open');
  const seen = pictureWith(socket, ({ load }) => load !== undefined);
  const body = JSON.stringify({ sent: 10, failed: 1, versions: { 'version 1': 9 } });
  t.is((await fetch(`${dashboard.url}/load`, { method: 'POST', body })).status, 204);
  t.deepEqual((await seen).load, { sent: 10, failed: 1, versions: { 'version 1': 9 } });
  socket.close();
});

test('dashboard: serves the page, its script and all imported modules itself', async (t) => {
  await using dashboard = await open();
  const page = await fetch(`${dashboard.url}/`);
  t.is(page.headers.get('content-security-policy'), "default-src 'self'");
  const scripts = [/<script type="module" src="([^"]+)"/.exec(await page.text())?.[1] ?? ''];
  for (const path of scripts) {
    const response = await fetch(`${dashboard.url}${path}`);
    t.is(response.status, 200, path);
    const imports = [...(await response.text()).matchAll(/from\s*"([^"]+)"/g)].map(
      ([, target]) => target as string,
    );
    for (const target of imports) {
      t.true(target.startsWith('/'), `${path} imports ${target}`);
      if (!scripts.includes(target)) scripts.push(target);
    }
  }
  t.true(scripts.includes('/assets/packages/preact/hooks.js'));
  t.is((await fetch(`${dashboard.url}/assets/deploy/node/console/live-page.js`)).status, 404);
});

test('dashboard: metrics have the Prometheus text format', async (t) => {
  await using dashboard = await open();
  const response = await fetch(`${dashboard.url}/metrics`);
  t.is(response.headers.get('content-type'), 'text/plain; version=0.0.4');
  t.is(await response.text(), 'swarm_manager_leader 1\n');
});

test('dashboard: requests that change something are refused', async (t) => {
  await using dashboard = await open();
  t.is((await fetch(`${dashboard.url}/`, { method: 'DELETE' })).status, 404);
  t.is((await fetch(`${dashboard.url}/load`, { method: 'POST', body: 'x'.repeat(20_000) })).status, 400);
  t.is((await fetch(`${dashboard.url}/load`, { method: 'POST', body: '[]' })).status, 400);
  t.is((await fetch(`${dashboard.url}/../package.json`)).status, 404);
});

test('dashboard: pages of other sites can neither read the feed nor report a load', async (t) => {
  await using dashboard = await open();
  const opens = async (origin: string, headers = {}) => {
    const socket = new WebSocket(`${dashboard.url.replace('http', 'ws')}/feed`, { origin, headers });
    const isOpen = await once(socket, 'open').then(Boolean, () => false);
    socket.terminate();
    return isOpen;
  };
  for (const origin of ['https://other.example', 'http://127.0.0.1:1', 'null'])
    t.false(await opens(origin), origin);
  t.true(await opens(dashboard.url));
  t.true(await opens('https://proxy.example', { 'x-forwarded-host': 'proxy.example' }));
  const body = JSON.stringify({ sent: 1, failed: 1, versions: {} });
  const headers = { origin: 'https://other.example' };
  t.is((await fetch(`${dashboard.url}/load`, { method: 'POST', body, headers })).status, 403);
});

test('dashboard: the check sees the page, its feed and the metrics, and can refuse them', async (t) => {
  const { permits, asked } = recordingCheck();
  await using dashboard = await open(permits);
  for (const path of ['/', '/metrics', `/paths/${SERVICE}`])
    t.is((await fetch(`${dashboard.url}${path}`)).status, 403, path);
  t.is((await fetch(`${dashboard.url}/load`, { method: 'POST', body: '{}' })).status, 403);
  const socket = new WebSocket(`${dashboard.url.replace('http', 'ws')}/feed`);
  await t.throwsAsync(once(socket, 'open'), { message: /403/ });
  t.deepEqual(asked, Array(5).fill('administrator view'));
});

test('dashboard: shows a failure without the error of its task', async (t) => {
  await using dashboard = await open();
  const { store } = dashboard;
  const job = 'job1' as ServiceId;
  const mode = { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } as const;
  const task = { container: { image: 'web:1' }, restart: { condition: 'none' } } as const;
  await store.update({
    changes: [{ kind: 'putService', service: { id: job, spec: { name: 'migrate', task, mode } } }],
  });
  await store.update({
    changes: [{ kind: 'createTask', serviceId: job, slot: 1, nodeId: NODE, desired: TaskState.Complete }],
  });
  const [created] = store.view().tasks.byService(job);
  await store.update({
    changes: [taskStatusIs(created!.id, TaskState.Failed, { error: 'password=hidden' })],
  });
  const socket = new WebSocket(`${dashboard.url.replace('http', 'ws')}/feed`);
  t.teardown(() => socket.close());
  const picture = await pictureWith(socket, () => true);
  t.like(picture.problems, [{ Kind: 'job-failed' }]);
  t.notRegex(JSON.stringify(picture), /hidden/);
});
