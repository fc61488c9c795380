import test from 'ava';
import { chosenRoutes, detailLines, nameOf, problemLines, rowsOf } from '#deploy/cli/route/text.ts';
import { RouteViews } from '#manager/ingress/view.ts';
import type { RouteView } from '#proto/api/ingress.ts';
import { ConditionKind, type NodeCondition, withConditions } from '#proto/types/conditions.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { ApiLab } from '../api/lab.ts';
import { nodeRow } from '../leader/rows.ts';
import { SimulatedCluster } from '../leader/simulated-cluster.ts';
import { labelSwarm, put, routed } from './routed.ts';

/** Stores a service with one replica and these labels `shoal.http.KEY`, without any check. */
function serve(sim: SimulatedCluster, name: string, keys: LabelMap, replicas = 1): ServiceId {
  const labels = Object.fromEntries(Object.entries(keys).map(([key, value]) => [`shoal.http.${key}`, value]));
  const id = sim.service(name, { labels, mode: { kind: 'replicated', replicas } });
  sim.settle();
  return id;
}

function cluster(): SimulatedCluster {
  const sim = new SimulatedCluster();
  sim.node('a');
  return sim;
}

function viewsOf({ view, nowMs }: SimulatedCluster): RouteView[] {
  const views = new RouteViews(view, nowMs);
  return view.services.byPrefix('').flatMap((service) => views.of(service));
}

test('GET /shoal/routes: lists addresses with the ports of the swarm, by service or stack', async (t) => {
  await using lab = await ApiLab.open();
  await labelSwarm(lab, { 'shoal.ingress.https-port': '8443' });
  await put(lab, routed('web', { host: 'shop.test', 'a.host': 'a.test', 'a.path': '/a', 'a.https': 'off' }));
  await put(lab, routed('blog_web', { host: 'blog.test' }, { Labels: { [STACK_LABEL]: 'blog' } }));
  const addresses = async (query: string): Promise<string[]> =>
    ((await lab.get(`/shoal/routes${query}`)).body as RouteView[]).flatMap(({ Hosts }) =>
      Hosts.map(({ Address }) => Address),
    );
  t.deepEqual(await addresses(''), ['https://blog.test:8443', 'https://shop.test:8443', 'http://a.test/a']);
  t.deepEqual(await addresses('?stack=blog'), ['https://blog.test:8443']);
  t.is((await addresses('?service=shop_web')).length, 2);
  t.is((await lab.get('/shoal/routes?service=other')).status, 404);
});

test('a route shows its tasks, and why a certificate is missing', (t) => {
  const sim = cluster();
  serve(sim, 'web', { host: 'shop.test', port: '80', issuer: 'acme' }, 2);
  const routes = viewsOf(sim);
  t.deepEqual(rowsOf(routes, sim.nowMs), [
    ['https://shop.test', 'web', 'ready', '2', '1/1', 'failed (acme)', '-'],
  ]);
  t.regex(problemLines(routes).join(), /^shop.test: certificate: .*accept-terms/);
  t.true(routes.flatMap(detailLines).includes('  web.2 on a: port 80'));
});

test('the state of a route tells what happens to its requests', (t) => {
  const sim = cluster();
  serve(sim, 'closed', { host: '1.test', port: '80', 'basic-auth': 'users' });
  serve(sim, 'invalid', { host: '2.test', alow: '::1' });
  serve(sim, 'paused', { host: '3.test', port: '80', maintenance: 'true' });
  for (const task of sim.running(serve(sim, 'portless', { host: '4.test' })))
    sim.report(task, { ...task.status, imagePorts: [81, 82] });
  serve(sim, 'redirect', { host: '5.test', 'redirect-to': 'shop.test' }, 0);
  serve(sim, 'stopped', { host: '6.test' }, 0);
  const routes = viewsOf(sim);
  t.deepEqual(
    routes.map(({ State }) => State),
    ['failed', 'invalid', 'maintenance', 'failed', 'ready', 'waiting'],
  );
  t.regex(
    problemLines(routes).join('\n'),
    /^closed: .*secret not found.*\ninvalid: unknown .*\nportless: the image exposes several TCP ports \(81, 82\).*\nstopped: no task runs/,
  );
});

test('a route names the nodes that cannot serve it', (t) => {
  const sim = cluster();
  const addNode = (name: string, condition: NodeCondition): void => {
    const { description } = nodeRow(name);
    sim.node(name, {}, description && { description: withConditions(description, [condition]) });
  };
  for (const name of ['b', 'c'])
    addNode(name, { kind: ConditionKind.IngressDown, message: 'port 80 is taken' });
  addNode('d', { kind: ConditionKind.RouteRejected, message: 'route other: rejected' });
  serve(sim, 'web', { host: 'shop.test', port: '80' });
  t.like(viewsOf(sim), [
    { State: 'degraded', Nodes: { Serving: 2, Total: 4 }, Problems: ['nodes b, c: port 80 is taken'] },
  ]);
});

test('inspect: finds routes by service, name, host, or the address that they get', (t) => {
  const sim = cluster();
  serve(sim, 'web', { host: 'shop.test', 'api.host': 'shop.test', 'api.path': '/api' });
  serve(sim, 'any', { host: '*.test' });
  const routes = viewsOf(sim);
  for (const [ref, expected] of Object.entries({
    web: 'web web/api',
    'web/api': 'web/api',
    'SHOP.test': 'web web/api',
    'https://shop.test:8443/api/orders?x': 'web/api',
    'shop.test/apiary': 'web',
    'blog.test': 'any',
    '*.test': 'any',
  }))
    t.is(chosenRoutes(routes, ref).map(nameOf).join(' '), expected, ref);
  t.throws(() => chosenRoutes(routes, 'a.b.test'), { message: /no such route: a.b.test/ });
});
