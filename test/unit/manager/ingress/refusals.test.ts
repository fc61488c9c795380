import test from 'ava';
import { routeProblems } from '#manager/control/routes/checks.ts';
import type { Change } from '#manager/store/changes.ts';
import { ENCRYPTED } from '#proto/types/encryption.ts';
import { deriveId } from '#proto/types/ids.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { ApiLab } from '../api/lab.ts';
import { file, publishing, service } from '../deployments/api/stack-lab.ts';
import { labelSwarm, outcomeOf, put, routed, selfSigned, USERS } from './routed.ts';

const host = 'shop.test';

/** Writes a service without any check, as release 0.3.0 did. */
function stored(name: string, labels: LabelMap): Change {
  const spec = { name, labels, mode: { kind: 'global' }, task: { container: { image: 'web' } } } as const;
  return { kind: 'putService', service: { id: deriveId(name), spec } };
}

async function rotate(lab: ApiLab, name: string, text: string): Promise<string> {
  return outcomeOf(await lab.call('POST', `/secrets/${name}/rotate`, file(name, text)));
}

test('a host and path belong to one service, until it gives them up', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write({ kind: 'keepRevisions' });
  t.is(await put(lab, routed('a', { host })), 'ok');
  t.regex(
    await put(lab, routed('b', { host: 'b.test,SHOP.test.' })),
    /^service shop_b: shop.test\/ is already routed to service shop_a:/,
  );
  t.is(await put(lab, routed('b', { host, path: '/api', 'any.host': '*.test' })), 'ok');
  t.regex(await put(lab, routed('a', { host: '*.test' })), /routed to service shop_b \(route any\)/);
  t.regex(await put(lab, routed('c', { host, path: '/api/' })), /shop.test\/api is already routed/);
  t.is(await put(lab, routed('a', { host: 'new.test' })), 'ok');
  t.is(await put(lab, routed('c', { host })), 'ok');
  t.regex(
    await put(lab, routed('a', { host: 'new.test' }), '&rollback=previous'),
    /already routed to service shop_c/,
  );
  t.regex(
    outcomeOf(await lab.call('POST', '/shoal/services/shop_a/rollback?revision=1')),
    /already routed to service shop_c/,
  );
  await lab.call('DELETE', '/services/shop_c');
  t.is(await put(lab, routed('a', { host: 'new.test' }), '&rollback=previous'), 'ok');
});

test('of concurrent requests for one host, or for port 80, one succeeds', async (t) => {
  await using lab = await ApiLab.open();
  await put(lab, service('a'));
  const specs = [
    routed('a', { host }),
    routed('b', { host }),
    service('c', publishing(80)),
    routed('d', { host }),
  ];
  const outcomes = await Promise.all(specs.map((spec) => put(lab, spec)));
  t.is(outcomes.filter((outcome) => outcome === 'ok').length, 1);
});

test('a host has one certificate, and no second route if its TLS is passed through', async (t) => {
  await using lab = await ApiLab.open();
  await put(lab, routed('a', { host, issuer: 'cluster', 'db.host': 'db.test', 'db.protocol': 'tls' }));
  t.regex(
    await put(lab, routed('b', { host: 'db.test', path: '/x' })),
    /shop_a \(route db\), and a host whose TLS/,
  );
  t.regex(
    await put(lab, routed('b', { host, path: '/x', issuer: 'acme' })),
    /takes from issuer cluster, not from issuer acme/,
  );
  t.regex(
    await put(lab, routed('b', { host: 'b.test', protocol: 'tls', 'x.host': 'b.test', 'x.path': '/x' })),
    /whose TLS/,
  );
  t.is(await put(lab, routed('b', { host, path: '/x' })), 'ok');
});

test('the ports of ingress nodes are refused in both directions, and when they change', async (t) => {
  await using lab = await ApiLab.open();
  t.is(await put(lab, service('proxy', publishing(443))), 'ok');
  const conflict =
    /port 443 cannot be both published by service shop_proxy and used for the routes of service shop_web/;
  t.regex(await put(lab, routed('web', { host })), conflict);
  t.is(await labelSwarm(lab, { 'shoal.ingress.https-port': '8443' }), 'ok');
  t.is(await put(lab, routed('web', { host })), 'ok');
  t.regex(await labelSwarm(lab, {}), conflict);
  t.regex(await labelSwarm(lab, { 'shoal.ingress.https-port': '80' }), /expected two different ports/);
  t.regex(
    await put(lab, service('other', publishing(80))),
    /port 80 cannot be both published by service shop_other/,
  );
  t.regex(await put(lab, routed('web', { host }, publishing(8443))), /port 8443 cannot be both/);
  const port = (more: object): object => ({
    EndpointSpec: { Ports: [{ PublishedPort: 80, TargetPort: 80, ...more }] },
  });
  t.is(await put(lab, service('udp', { ...port({ Protocol: 'udp' }) })), 'ok');
  const onHost = service('edge', { ...port({ PublishMode: 'host' }) });
  t.regex(await put(lab, onHost), /port 80 cannot be both/);
  await labelSwarm(lab, { 'shoal.ingress.https-port': '8443', 'shoal.ingress.nodes': 'ingress' });
  t.is(await put(lab, onHost), 'ok');
});

test('jobs, labels of containers, and networks that do not fit a route are refused', async (t) => {
  await using lab = await ApiLab.open();
  await lab.write({
    kind: 'putNetwork',
    network: { id: deriveId('safe'), spec: { name: 'safe', driver: 'overlay' }, encryption: ENCRYPTED },
  });
  const on = (Target: string, keys: LabelMap = {}): Promise<string> =>
    put(lab, routed('web', { host, ...keys }, { task: { Networks: [{ Target }] } }));
  t.regex(
    await put(lab, routed('job', { 'a.host': host }, { Mode: { GlobalJob: {} } })),
    /shoal.http.a.host=shop.test: needs a service of mode replicated or global/,
  );
  t.regex(
    await put(lab, service('web', { container: { Labels: { 'shoal.http.host': host } } })),
    /must be a label of the service/,
  );
  t.regex(await put(lab, routed('web', { host, 'basic.auth': 'users' })), /unknown service label/);
  t.regex(await on('none'), /network none/);
  t.regex(await on('host', { port: '80' }), /ingress nodes listen on this port themselves/);
  t.is(await put(lab, routed('web', { host })), 'ok');
  t.is(await on('safe'), 'ok');
  t.is(await on('safe', { 'allow-unencrypted': 'true' }), 'ok');
});

test('a secret or config of a route must exist and fit, also after a rotation, and cannot be removed', async (t) => {
  await using lab = await ApiLab.open();
  const web = routed(
    'web',
    { host, 'basic-auth': 'users', 'maintenance-page': 'page' },
    { Labels: { [STACK_LABEL]: 'shop' } },
  );
  t.regex(await put(lab, web), /shoal.http.basic-auth=users: secret not found/);
  await lab.call('POST', '/secrets/create', file('shop_users', 'ann:$apr1$a$b'));
  t.regex(await put(lab, web), /maintenance-page=page: config not found/);
  await lab.call('POST', '/configs/create', file('page', '<p>Soon'));
  t.regex(await put(lab, web), /secret shop_users cannot be used for basic authentication: line 1/);
  await rotate(lab, 'shop_users', USERS);
  t.is(await put(lab, web), 'ok');
  t.regex(
    await rotate(lab, 'shop_users', 'ann:secret'),
    /^service shop_web: secret shop_users cannot be used/,
  );
  t.is(await rotate(lab, 'shop_users', USERS.replace('ann', 'bo')), 'ok');
  for (const path of ['/secrets/shop_users', '/configs/page'])
    t.regex(outcomeOf(await lab.call('DELETE', path)), /is in use by the following service: shop_web/);
});

test('a certificate must fit its key and the hosts; one that has expired blocks no other change', async (t) => {
  await using lab = await ApiLab.open();
  const [own, other] = [selfSigned(host), selfSigned(host)];
  const { clock } = lab.opened;
  await clock.advance(Date.now() - clock.wallMs());
  for (const [name, text] of Object.entries({ chain: own.chain, key: own.key, wrong: other.key }))
    await lab.call('POST', '/secrets/create', file(name, text));
  const keys = { host, certificate: 'chain', key: 'key' };
  t.regex(
    await put(lab, routed('web', { ...keys, key: 'wrong' })),
    /secret chain with the key in secret wrong cannot be used/,
  );
  t.is(await put(lab, routed('web', keys)), 'ok');
  t.regex(await put(lab, routed('web', { ...keys, host: 'other.test' })), /cannot be used: .*other.test/);
  t.regex(await rotate(lab, 'chain', other.chain), /To renew certificate and key together/);
  const { services } = lab.view;
  const spec = services.byName('shop_web')?.spec;
  t.assert(spec);
  const later = { nowMs: clock.wallMs() + 2 * 86_400_000 };
  const withLabels = (labels: LabelMap) => (spec ? [{ ...spec, labels: { ...spec.labels, ...labels } }] : []);
  t.deepEqual(
    routeProblems(lab.view, { ...later, written: withLabels({ 'shoal.http.maintenance': 'true' }) }),
    [],
  );
  const added = {
    'shoal.http.path': '/a',
    'shoal.http.b.host': host,
    'shoal.http.b.certificate': 'chain',
    'shoal.http.b.key': 'key',
  };
  t.regex(routeProblems(lab.view, { ...later, written: withLabels(added) })[0]?.message ?? '', /expired/);
});

test('the service of forward authentication must exist with a route, and keep it', async (t) => {
  await using lab = await ApiLab.open();
  const web = routed('web', { host, 'forward-auth': 'shop_auth/verify' });
  t.regex(await put(lab, web), /the route needs service shop_auth/);
  await put(lab, service('auth'));
  t.regex(await put(lab, web), /service shop_auth needs an HTTP route of its own/);
  await put(lab, routed('auth', { host: 'auth.test' }));
  t.is(await put(lab, web), 'ok');
  t.regex(await put(lab, service('auth')), /^service shop_web: .*needs an HTTP route/);
  t.regex(
    outcomeOf(await lab.call('DELETE', '/services/shop_auth')),
    /^service shop_auth is in use by service shop_web/,
  );
});

test('docker stack deploy and rm may write the service of forward authentication in any order', async (t) => {
  await using lab = await ApiLab.open();
  const inStack = { Labels: { [STACK_LABEL]: 'shop' } };
  const { body } = await lab.call(
    'POST',
    '/services/create',
    routed('web', { host, 'forward-auth': 'auth/verify' }, inStack),
  );
  t.regex(JSON.stringify(body), /Until then the route refuses all requests/);
  await put(lab, routed('auth', { host: 'auth.test' }, inStack));
  t.is(outcomeOf(await lab.call('DELETE', '/services/shop_auth')), 'ok');
});

test('what ACME needs cannot be removed', async (t) => {
  await using lab = await ApiLab.open();
  await lab.call('POST', '/configs/create', file('root', selfSigned('ca.test').chain));
  await put(lab, service('dns'));
  await labelSwarm(lab, { 'shoal.acme.root': 'root', 'shoal.acme.dns-hook': 'shop_dns' });
  t.regex(outcomeOf(await lab.call('DELETE', '/configs/root')), /--label-rm shoal.acme.root/);
  t.regex(outcomeOf(await lab.call('DELETE', '/services/shop_dns')), /--label-rm shoal.acme.dns-hook/);
});

test('the hosts of all routes are limited', async (t) => {
  await using lab = await ApiLab.open();
  const hosts = (at: number): string =>
    Array.from({ length: 100 }, (_, each) => `h${each}.s${at}.test`).join();
  await lab.write(
    ...Array.from({ length: 50 }, (_, at) => stored(`s${at}`, { 'shoal.http.host': hosts(at) })),
  );
  t.regex(await put(lab, routed('web', { host })), /would have 5001 hosts, and can have 5000/);
});

test('a long error page and a weak bypass key are refused, also in a rotation', async (t) => {
  await using lab = await ApiLab.open();
  const rotatePage = async (bytes: number) =>
    outcomeOf(await lab.call('POST', '/configs/page/rotate', file('page', 'x'.repeat(bytes))));
  const web = routed('web', { host, 'error-page-504': 'page', 'maintenance-bypass': 'key' });
  await lab.call('POST', '/secrets/create', file('key', 'short'));
  await lab.call('POST', '/configs/create', file('page', 'x'.repeat(24_577)));
  t.regex(await put(lab, web), /secret key cannot be used to bypass maintenance: .* found 5 characters/);
  await rotate(lab, 'key', '\ufeff0123456789abcdef\r\n');
  t.regex(
    await put(lab, web),
    /config page cannot be an error page: expected at most 24576 bytes, found 24577/,
  );
  await rotatePage(24_576);
  t.is(await put(lab, web), 'ok');
  t.regex(await rotatePage(30_000), /^service shop_web: config page cannot be an error page/);
  t.regex(await rotate(lab, 'key', '0123456789abcdef; Domain=test'), /found other characters/);
});
