import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { gzipSync } from 'node:zlib';
import test, { type ExecutionContext } from 'ava';
import { parseIndex } from '#agent/core/image/oci.ts';
import { noProgress } from '#agent/core/image/progress.ts';
import { removeImage } from '#agent/core/image/remove.ts';
import { push } from '#agent/core/registry/push.ts';
import { parseReference } from '#proto/image/reference.ts';
import { buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';
import {
  openSession,
  openSessionByCall,
  type PeerFile,
} from '#test/support/builds/api-client/session-peer.ts';
import { openChunkedSession } from '../../../support/builds/api-client/session-peer.ts';
import { messages } from '../api/image-api.ts';
import { fileIn } from '../core/build/support.ts';
import { makeImage, tarOf, temporaryFolder } from '../core/image/support.ts';
import { bcrypt, startRegistry } from '../core/registry/registry-process.ts';
import { type BuildServer, openBuildServer } from './build-server.ts';

/* `POST /build?version=2`, as SDKs and docker 18.09 to 22 send it. */

const FOLDER = 2 ** 31 + 0o755;
const LINK = 2 ** 27 + 0o777;
const DOCKERFILE: PeerFile = { path: 'Dockerfile', mode: 0o644, content: 'FROM busybox\nCOPY . /app\n' };

type Messages = Record<string, unknown>[];

async function post({ socket }: BuildServer, query: string, body?: Buffer, headers = {}): Promise<Messages> {
  const answer = await new Promise<string>((resolve, reject) => {
    const sent = request({ socketPath: socket, method: 'POST', path: `/build?version=2&${query}`, headers });
    sent
      .on('response', (response) => resolve(text(response)))
      .on('error', reject)
      .end(body);
  });
  return messages({ text: answer });
}

/** Builds with a client whose session lists any files. */
async function build(server: BuildServer, files: readonly PeerFile[]): Promise<Messages> {
  using _session = await openSession(server.socket, 'session-1', files);
  return await post(server, 'remote=client-session&session=session-1&t=example/x');
}

/** Returns the names of the instructions that the status reports as completed. A fast build sends it in one message. */
function completedSteps(answer: Messages): string[] {
  return answer
    .filter(({ id }) => id === 'moby.buildkit.trace')
    .flatMap(({ aux }) => buildkitCodec.decode('Status', Buffer.from(String(aux), 'base64')).vertexes)
    .filter(({ completed }) => completed)
    .map(({ name }) => name);
}

test('build: answers with the status and the id of the image', async (t) => {
  const server = await openBuildServer(t);
  const files = [DOCKERFILE, { path: 'src', mode: FOLDER }, { path: 'src/one', mode: 0o600, content: 'one' }];
  const answer = await build(server, files);
  const image = server.store.find('example/x');
  t.regex(completedSteps(answer).join('\n'), /COPY \. \/app$/m);
  t.deepEqual(answer.at(-1), { id: 'moby.image.id', aux: { ID: image.id } });
  t.is(fileIn(server, image, 'app/src/one'), 'one');
});

test('session within the call Control.Session: serves the files of a build', async (t) => {
  const server = await openBuildServer(t);
  const content = 'x'.repeat(3_000_000);
  using _session = await openSessionByCall(server.socket, 'session-1', [
    DOCKERFILE,
    { path: 'large', mode: 0o644, content },
  ]);
  await post(server, 'remote=client-session&session=session-1&t=app');
  t.true(fileIn(server, server.store.find('app'), 'app/large') === content);
});

test('session with an empty chunked body: serves the files of a build', async (t) => {
  const server = await openBuildServer(t);
  using _session = await openChunkedSession(server.socket, 'session-1', [
    DOCKERFILE,
    { path: 'one', mode: 0o644, content: 'one' },
  ]);
  await post(server, 'remote=client-session&session=session-1&t=app');
  t.is(fileIn(server, server.store.find('app'), 'app/one'), 'one');
});

test('a session that lists no methods is asked for secrets', async (t) => {
  const server = await openBuildServer(t);
  const content =
    'FROM busybox\nRUN --mount=type=secret,id=token --mount=type=secret,id=absent cat /run/secrets/token > /copy\n';
  const secrets = { token: 'seesaw' };
  using _session = await openChunkedSession(server.socket, 'session-1', [{ ...DOCKERFILE, content }], {
    secrets,
  });
  await post(server, 'remote=client-session&session=session-1&t=app');
  t.is(fileIn(server, server.store.find('app'), 'copy'), 'seesaw');
});

const CONTEXT = tarOf(
  { name: 'Dockerfile', content: 'FROM busybox\nCOPY one /one\n' },
  { name: 'one', content: 'one' },
);
/** The parameters that Docker's Go SDK sends for default options. */
const SDK_DEFAULTS =
  'buildargs=null&labels=null&cachefrom=null&ulimits=null&outputs=null&rm=0&dockerfile=&shmsize=0';

test('context in the body, plain or compressed, with or without a session: built', async (t) => {
  const server = await openBuildServer(t);
  using _session = await openSession(server.socket, 'session-1', []);
  const cases = [
    ['plain', CONTEXT, SDK_DEFAULTS],
    ['gzip', gzipSync(CONTEXT), 'session=session-1'],
  ] as const;
  for (const [name, body, query] of cases) {
    const answer = await post(server, `t=${name}&${query}`, body);
    const image = server.store.find(name);
    t.is(answer[0]?.['id'], 'moby.buildkit.trace');
    t.deepEqual(answer.at(-1), { id: 'moby.image.id', aux: { ID: image.id } });
    t.is(fileIn(server, image, 'one'), 'one');
  }
  t.deepEqual(await post(server, 'q=1', CONTEXT), [{ stream: `${server.store.resolve('plain')}\n` }]);
  const failed = await post(server, 'dockerfile=Other', CONTEXT);
  t.regex(String(failed.at(-1)?.['error']), /failed to read dockerfile: open Other/);
});

test('context at a URL or in a second request: built', async (t) => {
  const server = await openBuildServer(t);
  const web = createServer((_request, response) => response.end(CONTEXT));
  t.teardown(() => web.close());
  await once(web.listen(0, '127.0.0.1'), 'listening');
  await post(server, `t=remote&remote=http://127.0.0.1:${(web.address() as AddressInfo).port}/context.tar`);
  await Promise.all([
    post(server, 't=uploaded&remote=upload-request&buildid=1'),
    post(server, 'buildid=upload-request:1', CONTEXT),
  ]);
  for (const name of ['remote', 'uploaded']) t.is(fileIn(server, server.store.find(name), 'one'), 'one');
});

test('private base image without a session: pulled with the credentials of X-Registry-Config', async (t) => {
  const server = await openBuildServer(t);
  const { store, registries } = server.images;
  const auth = { username: 'me', password: 'secret' };
  const { host } = await startRegistry(t, { htpasswd: `${auth.username}:${bcrypt(auth.password)}\n` });
  const name = `${host}/private:1`;
  await makeImage(store, { files: [{ name: 'private', content: 'x' }], name });
  await push(parseReference(name), { auth, progress: noProgress }, { store, registries });
  await removeImage(store, name, { force: true, prune: true });
  const context = tarOf({ name: 'Dockerfile', content: `FROM ${name}\n` });
  t.regex(String((await post(server, 't=app', context)).at(-1)?.['error']), /pull access denied/);
  const config = Buffer.from(JSON.stringify({ [host]: auth })).toString('base64');
  await post(server, 't=app', context, { 'x-registry-config': config });
  t.is(fileIn(server, store.find('app'), 'private'), 'x');
});

test('outputs: an image is pushed by digest, without being stored, or as an index', async (t) => {
  const server = await openBuildServer(t);
  const { host } = await startRegistry(t);
  const output = (Attrs: object): string => `outputs=${JSON.stringify([{ Type: 'image', Attrs }])}`;
  const { registries } = server.images;
  const index = 'buildargs={"BUILDKIT_MULTI_PLATFORM":"1"}';
  await post(server, `t=${host}/app:1&${index}&${output({ push: 'true', store: 'false' })}`, CONTEXT);
  t.throws(() => server.store.find(`${host}/app:1`), { message: /No such image/ });
  const { root } = await registries.resolve(parseReference(`${host}/app:1`));
  const { manifests } = parseIndex(root.bytes);
  t.is(manifests.length, 1);
  await post(server, output({ name: `${host}/other`, push: 'true', 'push-by-digest': 'true' }), CONTEXT);
  await t.notThrowsAsync(registries.resolve(parseReference(`${host}/other@${manifests[0]?.digest}`)));
  await t.throwsAsync(registries.resolve(parseReference(`${host}/other:latest`)));
  const cached = await post(server, 't=none&outputs=[{"Type":"cacheonly","Attrs":null}]', CONTEXT);
  t.true(cached.every(({ id }) => id === 'moby.buildkit.trace'));
});

test('image of a build that has just ended: can be removed', async (t) => {
  const server = await openBuildServer(t);
  await post(server, 't=app', CONTEXT);
  const { code, out, err } = await server.docker(['rmi', server.store.resolve('app')]);
  t.is(code, 0, err);
  t.regex(out, /Deleted: /);
});

async function refused(t: ExecutionContext, files: readonly PeerFile[], because: RegExp): Promise<void> {
  const server = await openBuildServer(t);
  const last = (await build(server, files)).at(-1);
  t.regex(String(last?.['error'] ?? last?.['message']), because);
}

test('file outside the context: refused, and nothing is written there', async (t) => {
  const target = join(temporaryFolder(t), 'escaped');
  await refused(
    t,
    [DOCKERFILE, { path: `../../../../..${target}`, mode: 0o644, content: 'x' }],
    /not relative/,
  );
  t.false(existsSync(target));
});

test('file below a symbolic link: refused, and nothing is written there', async (t) => {
  const target = temporaryFolder(t);
  const files = [
    DOCKERFILE,
    { path: 'link', mode: LINK, linkname: target },
    { path: 'link/x', mode: 0o644, content: 'x' },
  ];
  await refused(t, files, /link is not a directory that was sent before/);
  t.false(existsSync(join(target, 'x')));
});

test('file twice: refused', async (t) => {
  await refused(t, [DOCKERFILE, DOCKERFILE], /sent Dockerfile twice/);
});

test('hard link to a file that was not sent: refused', async (t) => {
  await refused(
    t,
    [DOCKERFILE, { path: 'x', mode: 0o644, linkname: '/etc/passwd' }],
    /x as a link to \/etc\/passwd/,
  );
});
