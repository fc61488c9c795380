import test from 'ava';
import { nextPage, RegistryClient } from '#agent/core/registry/client.ts';
import { type HttpRequest, type HttpResponse, mayShareCredentials } from '#agent/core/registry/http.ts';
import { retryAfterMs } from '#proto/http/retry-after.ts';

type Answer = readonly [status: number, headers?: HttpResponse['headers'], body?: string];

interface Fake {
  readonly client: RegistryClient;
  /** The requests sent, as `METHOD URL AUTHORIZATION`. */
  readonly requests: string[];
  readonly sleptMs: number[];
}

/** Returns a client that gets these responses in order. */
function clientWith(...answers: readonly Answer[]): Fake {
  const [requests, sleptMs]: [string[], number[]] = [[], []];
  const send = ({ method, url, headers }: HttpRequest): Promise<HttpResponse> => {
    const [status, given = {}, text = ''] = answers[requests.length] ?? [500];
    requests.push([method, url.href, headers?.['authorization'] ?? '-'].join(' '));
    const bytes = Buffer.from(text);
    const body = (async function* () {
      yield bytes;
    })();
    return Promise.resolve({
      status,
      headers: given,
      body,
      bytes: () => Promise.resolve(bytes),
      drop: () => undefined,
    });
  };
  const clock = {
    monotonicMs: () => 0,
    wallMs: () => 0,
    sleep: (ms: number) => Promise.resolve(void sleptMs.push(ms)),
  };
  const opts = {
    endpoint: new URL('https://r.example'),
    repository: 'app',
    credentials: { username: 'u', password: 'p' },
  };
  return { client: new RegistryClient(opts, { send, clock }), requests, sleptMs };
}

const BASIC = `Basic ${Buffer.from('u:p').toString('base64')}`;
const ASKS_BASIC = { 'www-authenticate': 'Basic realm="x"' };
const BEARER = { 'www-authenticate': 'Bearer realm="https://auth.example/token",service="r"' };

test('tag list: the next page is the one named in the Link header', async (t) => {
  const { client, requests } = clientWith(
    [200, { link: '</v2/app/tags/list?n=2&next=opaque>; rel="next"' }, '{"tags":["1","2"]}'],
    [200, { link: '<https://r.example/v2/app/tags/list?page=3>; title="x"; rel=next' }, '{"tags":null}'],
    [200, {}, '{"tags":["3"]}'],
  );
  t.deepEqual(await client.tags(), ['1', '2', '3']);
  t.deepEqual(
    requests.map((line) => line.split(' ')[1]),
    [
      'https://r.example/v2/app/tags/list?n=1000',
      'https://r.example/v2/app/tags/list?n=2&next=opaque',
      'https://r.example/v2/app/tags/list?page=3',
    ],
  );
});

test('tag list: ends if the Link header names no next page', (t) => {
  const page = new URL('https://r.example/v2/app/tags/list');
  for (const link of [undefined, '', '</a>; rel="prev"', '</a>', 'next', '<http://[>; rel=next'])
    t.is(nextPage(link, page), undefined, link);
  t.is(nextPage('</a>; rel="prev", </b,c>; rel="last next"', page)?.pathname, '/b,c');
});

test('busy registry: the request is repeated after the Retry-After time, unless that is too long', async (t) => {
  const busy = clientWith(
    [429, { 'retry-after': '7' }],
    [503, { 'retry-after': '1' }],
    [200, {}, '{"tags":["1"]}'],
  );
  t.deepEqual(await busy.client.tags(), ['1']);
  t.deepEqual(busy.sleptMs, [7000, 1000]);
  const limited = clientWith([429, { 'retry-after': '21600' }]);
  await t.throwsAsync(limited.client.tags(), { message: /429/ });
  t.deepEqual(limited.sleptMs, []);
});

test('Retry-After: contains seconds or a date', (t) => {
  t.is(retryAfterMs('3', 0), 3000);
  t.is(retryAfterMs('Thu, 01 Jan 1970 00:00:10 GMT', 4000), 6000);
  t.is(retryAfterMs('Thu, 01 Jan 1970 00:00:01 GMT', 4000), 0);
  for (const header of [undefined, 'soon', '-1x']) t.is(retryAfterMs(header, 0), undefined, header);
});

test('upload: to another host it is sent without credentials, to exactly the URL that the registry returned', async (t) => {
  const { client, requests } = clientWith(
    [401, ASKS_BASIC],
    [202, { location: 'https://storage.example/u?sig=a%7Eb~c' }],
    [201],
  );
  await client.upload({ digest: 'sha256:1', size: 1 }, Buffer.from('x'));
  t.deepEqual(requests.slice(1), [
    `POST https://r.example/v2/app/blobs/uploads/ ${BASIC}`,
    'PUT https://storage.example/u?sig=a%7Eb~c&digest=sha256%3A1 -',
  ]);
});

test('upload: another host that requests credentials does not get them', async (t) => {
  const { client, requests } = clientWith(
    [401, ASKS_BASIC],
    [202, { location: 'https://storage.example/u' }],
    [401, ASKS_BASIC],
  );
  await t.throwsAsync(client.upload({ digest: 'sha256:1', size: 1 }, Buffer.from('x')), {
    message: /^unauthorized/,
  });
  t.is(requests.length, 3);
});

test('upload: an expired token is renewed, and the content is sent again', async (t) => {
  const { client, requests } = clientWith(
    [401, BEARER],
    [200, {}, '{"token":"old","expires_in":300}'],
    [202, { location: '/v2/app/blobs/uploads/1' }],
    [401, BEARER],
    [200, {}, '{"token":"new","expires_in":300}'],
    [201],
  );
  const body = async function* (): AsyncGenerator<Uint8Array> {
    yield Buffer.from('x');
  };
  await client.upload({ digest: 'sha256:1', size: 1 }, body);
  t.regex(requests[3] ?? '', /^PUT .* Bearer old$/);
  t.regex(requests[5] ?? '', /^PUT .* Bearer new$/);
});

test('credentials: are reused only for the same host, and not on a less secure connection', (t) => {
  const may = (from: string, to: string): boolean => mayShareCredentials(new URL(from), new URL(to));
  t.true(may('https://r.example/a', 'https://r.example/b'));
  t.true(may('http://r.example/', 'https://r.example/'));
  t.false(may('https://r.example/', 'http://r.example/'));
  t.false(may('https://r.example/', 'https://r.example:5000/'));
  t.false(may('https://r.example/', 'https://cdn.r.example/'));
});
