import test from 'ava';
import { Rejections } from '#agent/ingress/rejections.ts';
import type { IngressState } from '#proto/types/ingress/state.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

function stateOf(...routes: IngressState['routes']): IngressState {
  const settings = { httpPort: 80, httpsPort: 443, trustedProxies: [], accessLog: true };
  return { settings, routes, certificates: new Map() };
}

test('rejections: before a reload, only new and changed routes are checked; before a start, all', async (t) => {
  const conditions = { set: () => undefined, clear: () => undefined };
  using rejections = new Rejections({ clock: new VirtualClock(), conditions });
  const running = stateOf(servedRoute('same', []), servedRoute('changed', []));
  rejections.report(running);
  const next = stateOf(
    servedRoute('same', []),
    servedRoute('changed', [], { timeout: '5m' }),
    servedRoute('new', []),
  );
  const checked: string[] = [];
  for (const verified of [running, undefined])
    await rejections.check(next, verified, async ({ routes }) => {
      checked.push(routes.map(({ serviceName }) => serviceName).join());
      return undefined;
    });
  t.deepEqual(checked, ['changed,new', 'same,changed,new']);
});

test('rejections: a route keeps its last form only if that admits the same clients', async (t) => {
  const conditions = { set: () => undefined, clear: () => undefined };
  using rejections = new Rejections({ clock: new VirtualClock(), conditions });
  const running = stateOf(servedRoute('faster', []), servedRoute('guarded', []));
  rejections.report(running);
  const next = stateOf(
    servedRoute('faster', [], { compress: 'true' }),
    servedRoute('guarded', [], { compress: 'true', allow: '10.0.0.0/8' }),
  );
  await rejections.check(next, running, async ({ routes }) =>
    routes.some(({ route }) => route.compresses) ? 'no compression' : undefined,
  );
  const [faster, guarded] = rejections.accepted(next, undefined).routes;
  t.deepEqual(faster, running.routes[0]);
  t.true(guarded?.route.inMaintenance);
});
