import test from 'ava';
import { ShoalError } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { json, streamReply } from '#proto/http/types.ts';
import { callRoutes } from '#test/support/routes.ts';

const routes: Route[] = [
  route('POST /echo', 'engine', async (request) => json(await request.json(), 201)),
  route('GET /parts', 'engine', () => streamReply('text/plain', parts())),
  route('GET /lost', 'engine', () => Promise.reject(new ShoalError('NOT_FOUND', 'lost'))),
  route('POST /attach', 'engine', (request) => {
    request.hijack('x');
    return { kind: 'hijacked' };
  }),
];

async function* parts(): AsyncGenerator<string> {
  yield 'a';
  yield 'b';
}

const call = (method: string, target: string, body = '') =>
  callRoutes(
    routes,
    { method, target, headers: { 'content-type': 'application/json' }, body: Buffer.from(body) },
    new AbortController().signal,
  );

test('forwarded request: handled without a socket, returns the whole reply', async (t) => {
  const { status, headers, body } = await call('POST', '/v1.44/echo?x=1', '{"a":1}');
  t.is(status, 201);
  t.is(headers['content-type'], 'application/json');
  t.is(body.toString(), '{"a":1}\n');
  t.is((await call('GET', '/parts')).body.toString(), 'ab');
});

test('forwarded request: failures yield the same reply as over a socket', async (t) => {
  const { status, body } = await call('GET', '/lost');
  t.is(status, 404);
  t.deepEqual(JSON.parse(body.toString()), { message: 'lost' });
  t.is((await call('GET', '/nowhere')).status, 404);
  t.is((await call('POST', '/attach')).status, 501);
});
