import test from 'ava';
import { serveMetrics } from '#deploy/node/metrics-port.ts';
import { nullLog } from '#proto/base/log.ts';
import { mayTake } from '#proto/http/access.ts';

test('metrics port: serves the metrics, names the console, and has no other route', async (t) => {
  const modules = { scrape: async () => 'swarm_manager_leader 1\n', permits: mayTake, log: nullLog };
  await using server = await serveMetrics({ host: '127.0.0.1', port: 0 }, modules);
  const get = (path: string) => fetch(`http://${server.addresses[0]}${path}`);
  const metrics = await get('/metrics');
  t.is(metrics.headers.get('content-type'), 'text/plain; version=0.0.4');
  t.is(await metrics.text(), 'swarm_manager_leader 1\n');
  t.regex(await (await get('/')).text(), /shoal console/);
  for (const path of ['/feed', '/services', '/containers/json']) t.is((await get(path)).status, 404, path);
});
