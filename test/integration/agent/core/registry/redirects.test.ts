import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import test, { type ExecutionContext } from 'ava';
import type { RegistryAuth } from '#agent/core/engine.ts';
import { RegistryClient } from '#agent/core/registry/client.ts';
import { HttpClient } from '#agent/core/registry/http.ts';
import { systemClock } from '#proto/base/clock.ts';

const LOGIN = { username: 'ann', password: 'secret' };
const BASIC = `Basic ${btoa('ann:secret')}`;

async function serve(t: ExecutionContext, listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve));
  t.teardown(() => server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts a registry that wants a token for its repository `moved/app`. Records all that it and its token service receive. */
async function servePublic(t: ExecutionContext, givesTokens = true) {
  const received: string[] = [];
  const origin: string = await serve(t, async (request, response) => {
    const { url = '', headers } = request;
    received.push(`${decodeURIComponent(url)} ${headers.authorization ?? '-'} ${await text(request)}`.trim());
    const scope = url === '/v2/' ? '' : ',scope="repository:moved/app:pull"';
    if (url.startsWith('/token'))
      response.end(JSON.stringify({ token: givesTokens && url.includes('moved') ? 'public' : 'useless' }));
    else if (headers.authorization === 'Bearer public') response.end('{"tags":["1"]}');
    else response.writeHead(401, { 'www-authenticate': `Bearer realm="${origin}/token"${scope}` }).end();
  });
  return { origin, received };
}

/** Starts a registry that redirects every request. With `challenge`, it first asks for its own authorization. */
function serveRedirects(t: ExecutionContext, to: string, challenge?: string): Promise<string> {
  return serve(t, ({ url = '', headers }, response) => {
    if (challenge && !url.startsWith('/token') && headers.authorization !== BASIC)
      response.writeHead(401, { 'www-authenticate': challenge.replace('HOST', headers.host ?? '') }).end();
    else response.writeHead(307, { location: to + url.replace('/app/', '/moved/app/') }).end();
  });
}

async function clientOf(
  t: ExecutionContext,
  origin: string,
  credentials: RegistryAuth,
): Promise<RegistryClient> {
  const http = new HttpClient();
  t.teardown(() => http[Symbol.dispose]());
  const opts = { endpoint: new URL(origin), repository: 'app', credentials };
  const client = new RegistryClient(opts, { send: http.send, clock: systemClock });
  await client.probe();
  return client;
}

for (const [title, credentials, challenge] of [
  ['without a login', {}],
  ['with a password', LOGIN],
  ['with an identity token', { identitytoken: 'secret' }],
  ['with a registry token', { registrytoken: 'secret' }],
  ['with a password that the first host asks for', LOGIN, 'Basic realm="x"'],
] as const)
  test(`redirect: ${title}, the second host gets only an anonymous token of its own, which is reused`, async (t) => {
    const { origin, received } = await servePublic(t);
    const client = await clientOf(t, await serveRedirects(t, origin, challenge), credentials);
    t.deepEqual(await client.tags(), ['1']);
    t.notRegex(received.join('\n'), /secret|ann|Basic/);
    received.length = 0;
    await client.tags();
    t.deepEqual(received, ['/v2/moved/app/tags/list?n=1000 Bearer public']);
  });

test('redirect: a second host that refuses anonymous tokens ends the request, and gets no credentials', async (t) => {
  const { origin, received } = await servePublic(t, false);
  const client = await clientOf(t, await serveRedirects(t, origin), LOGIN);
  await t.throwsAsync(client.tags(), { code: 'UNAUTHENTICATED' });
  t.notRegex(received.join('\n'), /secret|ann|Basic/);
});

test('redirect: a token service cannot pass an identity token on to another host', async (t) => {
  const { origin, received } = await servePublic(t);
  const first = await serveRedirects(t, origin, 'Bearer realm="http://HOST/token"');
  const client = await clientOf(t, first, { identitytoken: 'secret' });
  await t.throwsAsync(client.tags(), { message: /redirects a login to .* must not get its credentials/ });
  t.deepEqual(received, []);
});
