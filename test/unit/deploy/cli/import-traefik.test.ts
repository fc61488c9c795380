import test from 'ava';
import { parse } from 'yaml';
import { parseRule } from '#deploy/cli/traefik/rules.ts';
import { stackFilesOf } from '#deploy/machine/import-swarm/stack-files.ts';
import type { SwarmObjects } from '#deploy/machine/import-swarm/swarm-objects.ts';
import type { ServiceJson } from '#proto/api/docker.ts';
import { invalidRoutesOf } from '#proto/types/ingress/labels.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import fc from '#test/support/fast-check.ts';

const HOST = 'Host(`shop.test`)';
const BCRYPT = `anna:$2y$05$${'a'.repeat(53)}`;

/** Returns a service of the stack `app`. The keys of `labels` are those below `traefik.http.`. */
function service(
  name: string,
  labels: LabelMap,
  more: { container?: object; task?: object; spec?: object } = {},
): ServiceJson {
  const own = Object.entries(labels).map(
    ([key, value]) => [key.startsWith('traefik.') ? key : `traefik.http.${key}`, value] as const,
  );
  const Labels = {
    'com.docker.stack.namespace': 'app',
    'traefik.enable': 'true',
    ...Object.fromEntries(own),
  };
  const TaskTemplate: object = { ContainerSpec: { Image: 'web:1', ...more.container }, ...more.task };
  return { ID: name, Spec: { Name: `app_${name}`, Labels, TaskTemplate, ...more.spec } } as never;
}

function traefik(container: object): ServiceJson {
  const Ports = [80, 443, 8443].map((port) => ({ Protocol: 'tcp', TargetPort: port, PublishedPort: port }));
  return service(
    'traefik',
    {},
    { container: { Image: 'traefik:v3.3', ...container }, spec: { EndpointSpec: { Ports } } },
  );
}

const ENTRY_POINTS = [
  'web.address=:80',
  'websecure.address=:443',
  'websecure.http.tls',
  'office.address=:8443',
].map((setting) => `--entryPoints.${setting}`);

interface StackService {
  readonly ports?: readonly { readonly published: number }[];
  readonly deploy: { readonly labels: LabelMap };
}

function imported(services: readonly ServiceJson[], more: Partial<SwarmObjects> = {}, keepTraefik = false) {
  const swarm = { services, networks: [], secrets: [], configs: [], addressPools: [], ...more };
  const [stack] = stackFilesOf(swarm, { digests: false, keepTraefik });
  if (stack === undefined) throw new Error('expected a stack');
  const content = parse(String(stack.files[0]?.data)) as { services: Record<string, StackService> };
  const routes = (name = 'web'): LabelMap => {
    const labels = content.services[name]?.deploy.labels ?? {};
    const [invalid] = invalidRoutesOf({ labels });
    if (invalid !== undefined) throw new Error(invalid.problem);
    const own = Object.entries(labels).filter(([key]) => key.startsWith('shoal.http.'));
    return Object.fromEntries(own.map(([key, value]) => [key.slice('shoal.http.'.length), value]));
  };
  return { ...stack, content, routes, report: stack.lost.join('\n') };
}

/** Imports the service `web` with one router for HTTPS, which uses the middleware `m` with these options. */
function withMiddleware(options: LabelMap, rule = HOST) {
  const labels = Object.entries(options).map(([key, value]) => [`middlewares.m.${key}`, value] as const);
  const router = { 'routers.r.rule': rule, 'routers.r.tls': 'true', 'routers.r.middlewares': 'm@swarm' };
  return imported([service('web', { ...router, ...Object.fromEntries(labels) })]);
}

test('a router for HTTPS and its redirect become one route, with port, scheme and cookie', (t) => {
  const rule = '(Host(`Shop.test`) || Host("www.shop.test")) && PathPrefix(`/api/`)';
  const web = service('web', {
    ...{ 'routers.plain.rule': rule, 'routers.plain.entryPoints': 'web', 'routers.plain.middlewares': 'up' },
    ...{ 'routers.tls.rule': rule, 'routers.tls.tls.certResolver': 'le', 'routers.tls.middlewares': 'cut' },
    'middlewares.up.redirectScheme.scheme': 'https',
    'middlewares.cut.stripPrefix.prefixes': '/other, /api',
    'services.s.loadBalancer.server.port': '3000',
    'services.s.loadBalancer.server.scheme': 'h2c',
    'services.s.loadBalancer.sticky.cookie.name': 'task',
  });
  const { routes, lost, content } = imported([web, traefik({ Args: ENTRY_POINTS })]);
  t.deepEqual(routes(), {
    ...{ host: 'shop.test,www.shop.test', path: '/api', 'strip-path': 'true' },
    ...{ port: '3000', protocol: 'h2c', sticky: 'task' },
  });
  t.deepEqual(
    content.services['traefik']?.ports?.map(({ published }) => published),
    [8443],
  );
  t.deepEqual(
    lost.map((line) => /port \d+ is not published/.exec(line)?.[0]),
    ['port 80 is not published', 'port 443 is not published'],
  );
});

test('--keep-traefik translates nothing, and Traefik keeps its ports', (t) => {
  const services = [service('web', { 'routers.r.rule': HOST }), traefik({ Args: ENTRY_POINTS })];
  const { routes, lost, content } = imported(services, {}, true);
  t.deepEqual([routes(), lost, content.services['traefik']?.ports?.length], [{}, [], 3]);
});

test('plain HTTP stays served, and several paths become routes with names', (t) => {
  const { routes, report } = imported([
    service('web', { 'routers.r.rule': `${HOST} && PathPrefix(\`/a\`, \`/b\`)` }),
  ]);
  t.deepEqual(routes(), {
    ...{ 'r.host': 'shop.test', 'r.path': '/a', 'r.https': 'optional' },
    ...{ 'r-2.host': 'shop.test', 'r-2.path': '/b', 'r-2.https': 'optional' },
  });
  t.regex(report, /static configuration could not be read/);
});

const TRANSLATED: readonly (readonly [LabelMap, LabelMap])[] = [
  [{ 'ipallowlist.sourcerange': '10.0.0.0/8, 192.0.2.1' }, { allow: '10.0.0.0/8,192.0.2.1' }],
  [{ 'ipwhitelist.sourcerange[0]': '10.0.0.0/8' }, { allow: '10.0.0.0/8' }],
  [{ 'ratelimit.average': '20', 'ratelimit.period': '1m', 'ratelimit.burst': '5' }, { 'rate-limit': '20/m' }],
  [{ 'buffering.maxRequestBodyBytes': '2000000' }, { 'body-limit': '2000000' }],
  [{ compress: 'true' }, { compress: 'true' }],
  [{ 'retry.attempts': '4' }, {}],
  [{ 'headers.stsSeconds': '600', 'headers.stsPreload': 'true' }, { hsts: 'max-age=600; preload' }],
  [
    {
      'headers.customResponseHeaders.Server': '',
      'headers.frameDeny': 'true',
      'headers.customRequestHeaders.X-A': '1',
    },
    { 'response-headers': 'Server: | X-Frame-Options: DENY', 'request-headers': 'X-A: 1' },
  ],
];

test('middlewares that Shoal has become labels', (t) => {
  for (const [options, labels] of TRANSLATED)
    t.deepEqual(withMiddleware(options).routes(), { host: 'shop.test', ...labels });
});

test('basic authentication gets a secret; one with unusable hashes must be made by hand', (t) => {
  const copied = withMiddleware({ 'basicauth.users': BCRYPT });
  t.deepEqual(copied.routes(), { host: 'shop.test', 'basic-auth': 'm-users' });
  t.deepEqual(copied.before, ['docker secret create m-users secrets/m-users']);
  t.is(String(copied.files.find(({ path }) => path === 'secrets/m-users')?.data), `${BCRYPT}\n`);
  for (const options of [
    { 'basicauth.users': 'anna:$apr1$salt$hash' },
    { 'basicauth.usersfile': '/users' },
  ]) {
    const { routes, before, report } = withMiddleware(options);
    t.is(routes()['basic-auth'], 'm-users');
    t.deepEqual(before, ['docker secret create m-users FILE']);
    t.regex(report, /the users for the secret m-users/);
  }
});

test('forward authentication asks a service with a route to that port; otherwise there is no route', (t) => {
  const importWith = (address: string) =>
    imported([
      service('web', { 'routers.r.rule': HOST, 'routers.r.tls': 'true', 'routers.r.middlewares': 'sso' }),
      service('auth', {
        ...{ 'routers.auth.rule': 'Host(`auth.test`)', 'services.auth.loadbalancer.server.port': '9091' },
        'middlewares.sso.forwardauth.address': address,
        'middlewares.sso.forwardauth.authResponseHeaders': 'Remote-User',
      }),
    ]);
  t.deepEqual(importWith('http://auth:9091/verify?group=a').routes(), {
    ...{
      host: 'shop.test',
      'forward-auth': 'app_auth/verify?group=a',
      'forward-auth-headers': 'Remote-User',
    },
  });
  for (const address of ['http://auth:9092/verify', 'https://sso.test/verify', 'http://other:9091/', ''])
    t.deepEqual(importWith(address).routes(), {}, address);
});

const REFUSED: readonly (readonly [LabelMap, string, RegExp])[] = [
  [{}, HOST, /no label of an enabled service defines its middleware m@swarm/],
  [{ 'digestauth.users': 'a:b:c' }, HOST, /nothing like its middleware m \(digestauth\)/],
  [{ 'chain.middlewares': 'auth@file' }, HOST, /middleware auth@file/],
  [{ 'chain.middlewares': 'm' }, HOST, /middleware m/],
  [
    { 'ipallowlist.sourcerange': '10.0.0.0/8', 'ipallowlist.ipstrategy.depth': '2' },
    HOST,
    /ipstrategy\.depth/,
  ],
  [{ 'ipallowlist.sourcerange': 'office' }, HOST, /shoal\.http\.allow/],
  [{ 'stripprefix.prefixes': '/api' }, HOST, /the prefix \/api/],
  [{ compress: 'true' }, `${HOST} && ClientIP(\`10.0.0.0/8\`)`, /ClientIP/],
  [{ compress: 'true' }, `${HOST} && !PathPrefix(\`/admin\`)`, /negation/],
  [{ compress: 'true' }, `${HOST} && Path(\`/health\`)`, /Path\(/],
  [{ compress: 'true' }, `${HOST} || PathPrefix(\`/a\`)`, /does not name a host/],
  [{ compress: 'true' }, 'Host(`shop.test`', /syntax/],
];

test('a router with anything that Shoal cannot translate gets no route, and the report says why', (t) => {
  for (const [options, rule, reason] of REFUSED) {
    const { routes, report } = withMiddleware(options, rule);
    t.deepEqual(routes(), {});
    t.regex(report, new RegExp(`service web: Traefik router r gets no route: .*${reason.source}`));
  }
});

test('a router gets no route if it would take the requests of a protected router that has none', (t) => {
  for (const rule of [`${HOST} && PathPrefix(\`/admin\`)`, 'PathRegexp(`^/(admin|metrics)`)']) {
    const { routes, report } = imported([
      service('web', {
        'routers.all.rule': HOST,
        'routers.admin.rule': rule,
        'routers.admin.middlewares': 'a@file',
      }),
    ]);
    t.deepEqual(routes(), {});
    t.regex(report, /router all gets no route: .* without the protection of router admin/);
  }
});

test('an open path gets no route if a protected router has the higher priority', (t) => {
  const web = service('web', {
    ...{ 'routers.all.rule': HOST, 'routers.all.priority': '1000', 'routers.all.middlewares': 'm' },
    'routers.open.rule': `${HOST} && PathPrefix(\`/open\`)`,
    'middlewares.m.ipallowlist.sourcerange': '10.0.0.0/8',
  });
  const { routes, report } = imported([web]);
  t.deepEqual(routes(), { host: 'shop.test', allow: '10.0.0.0/8', https: 'optional' });
  t.regex(report, /router open gets no route: router all takes the requests/);
});

test('entry points: their middlewares apply, and a private one gives no route', (t) => {
  const web = (entryPoint: string) =>
    service('web', {
      ...{ 'routers.r.rule': HOST, 'routers.r.entrypoints': entryPoint },
      'middlewares.m.ipallowlist.sourcerange': '10.0.0.0/8',
    });
  const byArgs = traefik({ Args: [...ENTRY_POINTS, '--entrypoints.websecure.http.middlewares=m@swarm'] });
  t.deepEqual(imported([web('websecure'), byArgs]).routes(), { host: 'shop.test', allow: '10.0.0.0/8' });
  t.deepEqual(imported([web('office'), byArgs]).routes(), {});
  t.deepEqual(imported([web('office')]).routes(), {});
  const Data = btoa('entryPoints:\n  main:\n    address: ":443"\n    http: { tls: {}, middlewares: [m] }\n');
  const File = { Name: '/etc/traefik/traefik.yml', UID: '0', GID: '0', Mode: 292 };
  const byFile = traefik({ Configs: [{ ConfigID: 'c1', ConfigName: 'static', File }] });
  const { routes } = imported([web('main'), byFile], {
    configs: [{ Spec: { Name: 'static', Data } }] as never,
  });
  t.deepEqual(routes(), { host: 'shop.test', allow: '10.0.0.0/8' });
});

test('a Traefik that is published at another port gives routes, and the report says so', (t) => {
  const spec = { EndpointSpec: { Ports: [{ Protocol: 'tcp', TargetPort: 80, PublishedPort: 8080 }] } };
  const proxy = service('traefik', {}, { container: { Image: 'traefik', Args: ENTRY_POINTS }, spec });
  const { routes, report } = imported([service('web', { 'routers.r.rule': HOST }), proxy]);
  t.is(routes()['host'], 'shop.test');
  t.regex(report, /published at other ports than 80 and 443/);
});

test('no route: disabled services, certificates of clients, a mere redirect', (t) => {
  const router = { 'routers.r.rule': HOST };
  const services = [
    service('web', { ...router, 'traefik.enable': 'false' }),
    service('web', { ...router, 'routers.r.tls.options': 'clients@file' }),
    service('web', { ...router, 'routers.r.service': 'api@internal' }),
    service('web', {
      ...router,
      'routers.r.middlewares': 'm',
      'middlewares.m.redirectscheme.scheme': 'https',
    }),
  ];
  for (const web of services) t.deepEqual(imported([web]).routes(), {});
});

test('rules: any text is read without an error', async (t) => {
  const parts = ['Host', 'PathPrefix', '(', ')', '`a.test`', '`/a`', '&&', '||', '!', ',', ' ', '`', '"'];
  const rules = fc.array(fc.oneof(fc.constantFrom(...parts, HOST), fc.string())).map((all) => all.join(''));
  await t.notThrowsAsync(fc.assert(fc.property(rules, (rule) => Array.isArray(parseRule(rule).scopes))));
  t.truthy(parseRule('('.repeat(100_000)).unsupported);
});
