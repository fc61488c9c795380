import test from 'ava';
import { guardedRoutes } from '#agent/api/access/guard.ts';
import { metricsRoutes } from '#agent/api/metrics.ts';
import type { Engine } from '#agent/core/open-engine.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import { answerCall } from '#proto/http/call.ts';
import type { Ownership } from '#proto/http/ownership.ts';
import { type Route, route } from '#proto/http/router.ts';
import { json } from '#proto/http/types.ts';
import { callerOf } from '#test/support/routes.ts';

/** The project `shop` owns all names that begin with it. */
const ownership: Ownership = {
  projectsOf: (_caller, _kind, names) =>
    Promise.resolve(names.map((name) => (name.startsWith('shop') ? 'shop' : ''))),
  checkEntry: () => Promise.resolve(),
};

async function get(routes: Route[], target: string, caller = callerOf('ann', { shop: 'operator' })) {
  const guarded = guardedRoutes(routes, { engine: {} as Engine, ownership: () => ownership });
  const call = { method: 'GET', target, headers: {}, body: new Uint8Array(), caller };
  const { status, body } = await answerCall(
    { routes: guarded, permits: mayTake },
    call,
    new AbortController().signal,
  );
  return { status, text: body.toString() };
}

test('a route of the node that has no rule is the administrator’s, whatever its action', async (t) => {
  const routes = [route('GET /new', 'view', () => json('all'))];
  t.is((await get(routes, '/new')).status, 403);
  t.is((await get(routes, '/new', ADMINISTRATOR)).status, 200);
});

test('metrics: a series is left out if a label names an object of another project, or is unknown', async (t) => {
  const shown = [
    '# TYPE shoal_http_requests_total counter',
    'shoal_http_requests_total{service="shop_web",route="",status="2xx"} 1',
    'shoal_volume_size_bytes{volume="shop_data"} 2',
    'shoal_certificate_valid{host="shop.test",source="acme"} 1',
    'shoal_raft_term 3',
    'shoal_service_cpus{service="web",stack="",project="shop"} 1',
    'shoal_node_cpus{node="w1",node_id="a"} 1',
    'shoal_problem{kind="node-down",type="node",subject="w1",stack="",project=""} 1',
  ];
  const hidden = [
    'shoal_http_requests_total{service="blog_web",route="shop",status="2xx"} 1',
    'shoal_volume_size_bytes{volume="blog_data"} 2',
    'shoal_certificate_valid{host="blog.test",source="acme"} 1',
    'shoal_new{stack="shop"} 1',
    'shoal_service_cpus{service="shop_web",stack="shop",project="blog"} 1',
    'shoal_problem{kind="crash-loop",type="service",subject="web",stack="",project="blog"} 1',
    'shoal_problem{kind="new",type="volume",subject="data",stack="",project=""} 1',
  ];
  const all = [...hidden, ...shown, ''].join('\n');
  const routes = metricsRoutes(() => Promise.resolve(all));
  t.is((await get(routes, '/metrics')).text, [...shown, ''].join('\n'));
  t.is((await get(routes, '/metrics', ADMINISTRATOR)).text, all);
});
