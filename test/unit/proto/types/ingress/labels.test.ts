import test from 'ava';
import { invalidRoutesOf, routesOf } from '#proto/types/ingress/labels.ts';
import type { HttpRoute } from '#proto/types/ingress/route.ts';
import { parseUsers } from '#proto/types/ingress/users.ts';
import { labelWarnings } from '#proto/types/settings/check.ts';
import { ROUTE_SETTINGS } from '#proto/types/settings/http-table.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import fc from '#test/support/fast-check.ts';

/** Returns a spec with a host and these further keys. */
function spec(keys: LabelMap): { labels: LabelMap } {
  const entries = Object.entries({ host: 'shop.test', ...keys });
  return { labels: Object.fromEntries(entries.map(([key, value]) => [`shoal.http.${key}`, value])) };
}

function problemOf(keys: LabelMap): string {
  return invalidRoutesOf(spec(keys))[0]?.problem ?? 'accepted';
}

test('routesOf: a host alone is a route, which is parsed once', (t) => {
  const { labels } = spec({});
  t.deepEqual(routesOf({ labels }), [
    {
      name: '',
      hosts: ['shop.test'],
      path: '/',
      stripsPath: false,
      protocol: 'http',
      https: 'redirect',
      timeoutMs: 60_000,
      holdMs: 60_000,
      compresses: false,
      inMaintenance: false,
    },
  ]);
  t.is(routesOf({ labels }), routesOf({ labels }));
  t.deepEqual(routesOf(undefined), []);
});

test('routesOf: named routes are sorted, inherit nothing, and cause no warning', (t) => {
  const given = spec({ 'b.host': 'b.test', 'a.host': 'a.test', 'a.port': '81', port: '80' });
  t.deepEqual(
    routesOf(given).map(({ name, port }) => `${name}:${port}`),
    [':80', 'a:81', 'b:undefined'],
  );
  t.deepEqual(labelWarnings('service', given.labels), []);
});

test('values: each is read in its normal form', (t) => {
  const cases: [LabelMap, Partial<HttpRoute>][] = [
    [
      { host: 'Shop.TEST., *.shop.test shop.test\nbücher.test' },
      { hosts: ['shop.test', '*.shop.test', 'xn--bcher-kva.test'] },
    ],
    [
      { path: '/api/v1.0/', 'strip-path': 'yes' },
      { path: '/api/v1.0', stripsPath: true },
    ],
    [{ protocol: 'grpc' }, { protocol: 'h2c' }],
    [{ 'redirect-to': 'WWW.shop.test/' }, { redirectTo: 'https://www.shop.test' }],
    [{ 'redirect-to': 'http://b.test:8080/x/' }, { redirectTo: 'http://b.test:8080/x' }],
    [{ sticky: 'true', path: '/a/b' }, { stickyCookie: 'shoal-task-a-b' }],
    [{ allow: '10.1.2.3/8, 192.0.2.1,FD00::1' }, { allow: ['10.0.0.0/8', '192.0.2.1/32', 'fd00::1/128'] }],
    [{ 'forward-auth': 'auth/verify/?a=b' }, { forwardAuth: { service: 'auth', path: '/verify/?a=b' } }],
    [
      { 'rate-limit': '20/m', 'body-limit': '1M' },
      { rateLimit: { requests: 20, periodMs: 60_000 }, bodyBytesMax: 2 ** 20 },
    ],
    [{ hsts: '24h' }, { hsts: 'max-age=86400' }],
    [{ hsts: 'true' }, { hsts: 'max-age=31536000' }],
    [
      { 'response-headers': "Content-Security-Policy: default-src 'self'; img-src data: blob: | Server:" },
      {
        responseHeaders: [
          { name: 'Content-Security-Policy', value: "default-src 'self'; img-src data: blob:" },
          { name: 'Server', value: '' },
        ],
      },
    ],
  ];
  for (const [keys, expected] of cases) t.like(routesOf(spec(keys))[0], expected, problemOf(keys));
});

const INVALID = {
  host: [
    '',
    ',',
    '*',
    '*.*.test',
    'a*.test',
    'a..test',
    '-a.test',
    'a_b.test',
    'https://a.test',
    'a.test:80',
    'a.test/x',
    '192.0.2.1',
    '0x7f.1',
    '::1',
    '%61.test',
    `${'a'.repeat(64)}.test`,
  ],
  path: [
    '',
    'api',
    '//',
    '/a//b',
    '/a/../b',
    '/.',
    '/a b',
    '/%61',
    '/a?b',
    '/a#b',
    '/a*',
    '/a\n',
    `/${'a'.repeat(255)}`,
  ],
  port: ['0', '65536', '80/tcp', '8e1', ' 80'],
  'redirect-to': ['/x', 'ftp://a.test', 'a.test?x', 'u@a.test', '*.a.test', 'a.test:0', 'a.test/%[src]'],
  allow: ['', 'a.test', '10.0.0.0/33', '10.0.0', '-f /etc/passwd'],
  sticky: ['', 'a b', 'a;b'],
  'basic-auth': ['', '../x', 'ann:secret'],
  'forward-auth': ['/verify', 'http://auth/verify', 'auth:9091/verify', 'auth/a b'],
  'rate-limit': ['100', '0/s', '1/d', '1000001/s'],
  'body-limit': ['0', '-1', '2T'],
  'request-headers': [
    '',
    'X-A',
    'X A: 1',
    'X-A: 1\r\nX-B: 2',
    'X-A: 1, X-B: 2',
    'X-A: 1|x-a: 2',
    'Content-Length: 0',
    'transfer-encoding: chunked',
    'X-A: é',
  ],
  hsts: ['max-age=1; x', '-1h', 'max-age=1\nX: y'],
};

test('values: invalid ones are refused with their label', (t) => {
  for (const [key, values] of Object.entries(INVALID))
    for (const value of values)
      t.true(
        problemOf({ [key]: value }).startsWith(`invalid label shoal.http.${key}=${value}: expected`),
        `${key}=${value}`,
      );
});

test('labels that are unknown or do not fit together make their route invalid', (t) => {
  const cases: [LabelMap, RegExp][] = [
    [{ basicauth: 'users' }, /unknown service label shoal.http.basicauth: .* is shoal.http.basic-auth$/],
    [{ 'a.host': 'a.test', 'a.alow': '::1' }, /the nearest known name is shoal.http.a.allow$/],
    [{ hots: 'a.test' }, /the nearest known name is shoal.http.host$/],
    [{ 'a.b.host': 'a.test' }, /expected the name of a route .* found "a.b"/],
    [{ 'a.port': '80' }, /shoal.http.a.port=80: needs the label shoal.http.a.host/],
    [{ key: 'key' }, /needs the label shoal.http.certificate/],
    [
      { protocol: 'tls', 'basic-auth': 'users' },
      /basic-auth=users has no effect with shoal.http.protocol=tls/,
    ],
    [{ 'redirect-to': 'b.test', allow: '::1' }, /allow=::1 has no effect/],
    [{ https: 'off', hsts: 'true' }, /hsts=true has no effect/],
    [{ https: 'off', hsts: 'false' }, /accepted/],
    [{ certificate: 'own', issuer: 'acme' }, /issuer=acme has no effect/],
    [{ 'strip-path': 'true' }, /needs a path to strip/],
    [{ 'redirect-to': 'shop.test' }, /would redirect to itself/],
    [{ 'a.host': 'SHOP.test' }, /labels shoal.http.host and shoal.http.a.host both route shop.test\//],
    [
      Object.fromEntries(Array.from({ length: 100 }, (_, at) => [`r${at}.host`, `${at}.test`])),
      /at most 100 routes/,
    ],
  ];
  for (const [keys, expected] of cases) t.regex(problemOf(keys), expected);
});

test('routesOf: a route is left out if another route of its host is invalid, whose requests it would get', (t) => {
  const given = spec({
    'admin.host': 'shop.test',
    'admin.path': '/admin',
    'admin.allow': 'office',
    'b.host': 'b.test',
  });
  t.deepEqual(
    routesOf(given).map(({ name }) => name),
    ['b'],
  );
  t.deepEqual(
    invalidRoutesOf(given).map(({ name }) => name),
    ['admin', ''],
  );
});

test('swarm: the selector of nodes and name servers', (t) => {
  const read = (label: string, value: string): ReturnType<typeof swarmSettingsOf> =>
    swarmSettingsOf({ labels: { [label]: value } });
  t.deepEqual(read('shoal.ingress.nodes', 'edge').ingressNodes, { key: 'edge' });
  t.deepEqual(read('shoal.ingress.nodes', 'role=edge').ingressNodes, { key: 'role', value: 'edge' });
  t.is(read('shoal.acme.nameservers', '10.0.0.2,127.0.0.1:8053,::1,[::1]:53').acmeNameServers?.length, 4);
  t.is(read('shoal.acme.nameservers', 'dns.test').acmeNameServers, undefined);
  t.is(read('shoal.acme.directory', 'http://ca.test/dir').acmeDirectory, undefined);
});

const PIECES = [
  ...'a.test / . .. * : , | ; = ? & # % %[src] $ { } \\ " \' 1 80 /s X-A: https:// ::1 é ． ／ max-age=1'.split(
    ' ',
  ),
  ...' \t\r\n\0\u2028',
];
const texts = fc.oneof(
  { weight: 9, arbitrary: fc.string({ unit: fc.constantFrom(...PIECES), maxLength: 4 }) },
  { weight: 1, arbitrary: fc.string({ unit: 'binary' }) },
);

function textsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value];
  return typeof value === 'object' && value !== null ? Object.values(value).flatMap(textsIn) : [];
}

test('any value: it is refused, or has no control character, and outside values of headers none that HAProxy interprets', async (t) => {
  await fc.assert(
    fc.property(fc.constantFrom('', 'a', '/a', 'a/a', 'X-A: '), texts, (start, text) => {
      for (const { label, type } of Object.values(ROUTE_SETTINGS)) {
        const isFreeText = /(request|response)-headers|hsts/.test(label);
        const pattern = isFreeText ? /^[ -~]*$/ : /^(\*\.)?[\w.~@:+=&?/-]+$/;
        t.deepEqual(
          textsIn(type.parse(start + text)).filter((each) => !pattern.test(each)),
          [],
          label,
        );
      }
    }),
    { numRuns: 1_000 },
  );
});

test('any labels: each route is valid or has a problem', async (t) => {
  const keys = Object.values(ROUTE_SETTINGS).map(({ label }) => label.slice('shoal.http.'.length));
  const names = fc.tuple(
    fc.constantFrom('', 'a.', '__proto__.', '.'),
    fc.oneof(fc.constantFrom(...keys), texts),
  );
  await fc.assert(
    fc.property(
      fc.dictionary(
        names.map((parts) => parts.join('')),
        texts,
        { maxKeys: 3 },
      ),
      (given) => {
        const labelled = spec(given);
        t.true(routesOf(labelled).every(({ hosts }) => hosts.length > 0));
        t.is(
          [...routesOf(labelled), ...invalidRoutesOf(labelled)].filter(({ name }) => name === '').length,
          1,
        );
      },
    ),
    { numRuns: 200 },
  );
});

const BCRYPT = `$2y$05$${'a'.repeat(53)}`;

test('parseUsers: reads lines with any ending, and skips comments', (t) => {
  const sha = `$6$rounds=5000$salt$${'b'.repeat(86)}`;
  t.deepEqual(parseUsers(`\ufeff# staff\r\nann:${BCRYPT}\r\n\r\nbo@shop.test:${sha}:Bo\n`), {
    users: [
      { name: 'ann', hash: BCRYPT },
      { name: 'bo@shop.test', hash: sha },
    ],
  });
});

test('parseUsers: a problem names the line, and quotes nothing of it', (t) => {
  for (const [line, expected] of Object.entries({
    'bo:hunter2': /^line 2 has no hash of bcrypt/,
    hunter2: /^line 2 has no hash of bcrypt/,
    'bo:$apr1$hunter2$x': /Apache's own/,
    'bo:{SHA}hunter2': /Apache's own/,
    'bo:$$2y$$05$$hunter2': /doubled dollar signs/,
    [`bo:${BCRYPT.replace('05', '14')}`]: /cost above 12/,
    [`b o:${BCRYPT}`]: /does not begin with a user/,
    [`ann:${BCRYPT}`]: /repeats a user/,
  })) {
    const { users, problem = '' } = parseUsers(`ann:${BCRYPT}\n${line}`);
    t.regex(problem, expected);
    t.notRegex(problem, /hunter2/);
    t.is(users.length, 1);
  }
  t.is(parseUsers('# nobody').problem, 'it has no line USER:HASH');
});

test('parseUsers: a damaged line gives a problem, or a user without characters that HAProxy interprets', async (t) => {
  const hashes = [BCRYPT, `$5$rounds=5000$salt$${'b'.repeat(43)}`, `$1$salt$${'c'.repeat(22)}`];
  await fc.assert(
    fc.property(fc.constantFrom(...hashes), fc.nat(70), fc.nat(3), texts, (hash, at, removed, inserted) => {
      const line = `ann:${hash}`;
      const { users, problem } = parseUsers(line.slice(0, at) + inserted + line.slice(at + removed));
      t.true(users.length > 0 || problem !== undefined);
      for (const user of users) t.regex(`${user.name} ${user.hash}`, /^[\w.@+-]+ [A-Za-z\d./$=]+$/);
    }),
    { numRuns: 1_000 },
  );
});

test("routes: the service's maintenance covers each route that has tasks and no label of its own", (t) => {
  const labels = {
    'shoal.http.maintenance': 'true',
    'shoal.http.api.host': 'api.test',
    'shoal.http.status.host': 'status.test',
    'shoal.http.status.maintenance': 'false',
    'shoal.http.www.host': 'www.test',
    'shoal.http.www.redirect-to': 'https://api.test',
  };
  const closed = (more = {}) =>
    routesOf({ labels: { ...labels, ...more } }).map(({ name, inMaintenance }) => `${name}=${inMaintenance}`);
  t.deepEqual(closed(), ['api=true', 'status=false', 'www=false']);
  t.deepEqual(closed({ 'shoal.http.host': 'shop.test' }), ['=true', 'api=true', 'status=false', 'www=false']);
  t.deepEqual(invalidRoutesOf({ labels }), []);
});
