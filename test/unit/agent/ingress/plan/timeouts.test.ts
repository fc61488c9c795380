import test from 'ava';
import { planIngress } from '#agent/ingress/plan/plan.ts';
import { servedRoute } from '#test/support/ingress/served-route.ts';

test('idle connections: neither of the two timeouts that close them is below 75 seconds', (t) => {
  const settings = { httpPort: 80, httpsPort: 443, trustedProxies: [], accessLog: false };
  const state = { settings, routes: [servedRoute('web', [])], certificates: new Map() };
  const { config } = planIngress(state, undefined, { addresses: ['127.0.0.1'], memoryBytes: 2 ** 31 });
  const timeoutMs = (title: string, kind: string): number => {
    const section = config.split(/^(?=\w)/m).find((text) => text.startsWith(`${title}\n`));
    return Number(new RegExp(`timeout ${kind} (\\d+)$`, 'm').exec(section ?? '')?.[1]);
  };
  t.is(timeoutMs('defaults', 'http-keep-alive'), 75_000);
  t.is(timeoutMs('frontend http', 'client'), 75_000);
  t.is(timeoutMs('frontend https', 'client'), 75_000);
});
