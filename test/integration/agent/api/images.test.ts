import test from 'ava';
import { waitFor } from '#test/support/wait-for.ts';
import { contextOf, leftovers } from '../core/build/support.ts';
import { tarOf } from '../core/image/support.ts';
import { startRegistry } from '../core/registry/registry-process.ts';
import { type Answer, messages, openApi, query } from './image-api.ts';

test('images API: list and inspect return the fields that clients depend on', async (t) => {
  const api = await openApi(t);
  const [item] = JSON.parse((await api.ask('GET', '/v1.43/images/json')).text) as Record<string, unknown>[];
  const size = api.store.sizeOf(api.base);
  t.deepEqual(item, {
    Id: api.base.id,
    ParentId: '',
    RepoTags: ['busybox:latest'],
    RepoDigests: [],
    Created: Math.floor(Date.parse(api.base.config.created ?? '') / 1000),
    Size: size,
    VirtualSize: size,
    SharedSize: -1,
    Labels: null,
    Containers: -1,
  });
  const inspected = JSON.parse((await api.ask('GET', '/v1.51/images/busybox/json')).text) as Record<
    string,
    unknown
  >;
  t.like(inspected, { Id: api.base.id, Os: 'linux', Parent: '', Size: size });
  t.like(inspected['Config'], { Cmd: ['sh'], Env: null, Volumes: null, Labels: null });
  t.false('VirtualSize' in inspected);
  const missing = await api.ask('GET', '/images/r.example:5000/a/b:1/json');
  t.is(missing.status, 404);
  t.deepEqual(JSON.parse(missing.text), { message: 'No such image: r.example:5000/a/b:1' });
  t.is((await api.ask('GET', `/images/json?${query({ filters: '{"nope":["x"]}' })}`)).status, 400);
});

test("images API: tag, history and delete change and report the image's names", async (t) => {
  const api = await openApi(t);
  t.is(
    (await api.ask('POST', `/images/busybox/tag?${query({ repo: 'r.example/box', tag: 'v1' })}`)).status,
    201,
  );
  const history = JSON.parse((await api.ask('GET', '/images/r.example/box:v1/history')).text);
  t.like(history[0], { Id: api.base.id, CreatedBy: 'test', Comment: '' });
  t.deepEqual(history[0].Tags, ['busybox:latest', 'r.example/box:v1']);
  t.deepEqual(JSON.parse((await api.ask('DELETE', '/images/r.example/box:v1')).text), [
    { Untagged: 'r.example/box:v1' },
  ]);
  t.is((await api.ask('DELETE', '/images/r.example/box:v1')).status, 404);
});

test('build API: the output is a stream of messages; a failed build ends with an error message', async (t) => {
  const api = await openApi(t);
  const body = contextOf('FROM busybox\nRUN echo out; echo err >&2\n');
  const args = query({ t: 'app', buildargs: '{"A":"1","B":null}', labels: '{"l":"1"}', rm: '1' });
  const answer = await api.ask('POST', `/build?${args}`, {
    body,
    headers: { 'content-type': 'application/x-tar' },
  });
  t.is(answer.status, 200);
  t.is(answer.type, 'application/json');
  const received = messages(answer);
  t.deepEqual(received[0], { stream: 'Step 1/3 : FROM busybox\n' });
  t.true(received.some(({ stream }) => stream === 'out\n'));
  t.true(received.some(({ stream }) => stream === '\u001b[91merr\n\u001b[0m'));
  t.deepEqual(
    received.find(({ aux }) => aux !== undefined),
    { aux: { ID: api.store.resolve('app') } },
  );
  t.deepEqual(received.at(-1), { stream: 'Successfully tagged app:latest\n' });
  const failing = await api.ask('POST', '/build', { body: contextOf('FROM busybox\nRUN exit 9\n') });
  const message = "The command '/bin/sh -c exit 9' returned a non-zero code: 9";
  t.deepEqual(messages(failing).at(-1), { errorDetail: { code: 9, message }, error: message });
});

test('build API: a quiet build prints only the image id, or the whole output after a failure', async (t) => {
  const api = await openApi(t);
  const quiet = await api.ask('POST', '/build?q=1&t=app', {
    body: contextOf('FROM busybox\nRUN echo out\n'),
  });
  t.deepEqual(messages(quiet), [{ stream: `${api.store.resolve('app')}\n` }]);
  const failing = messages(
    await api.ask('POST', '/build?q=1', { body: contextOf('FROM busybox\nRUN echo out; exit 1\n') }),
  );
  t.true(failing.some(({ stream }) => stream === 'out\n'));
  t.true('error' in (failing.at(-1) ?? {}));
});

test('build API: an invalid request gets an error status instead of a stream', async (t) => {
  const api = await openApi(t);
  const wrong: readonly [target: string, body: Buffer, status: number, message: RegExp][] = [
    [
      '/build',
      contextOf('FROM busybox\nFETCH x\n'),
      400,
      /^dockerfile parse error on line 2: unknown instruction: FETCH$/,
    ],
    [
      '/build?dockerfile=Other',
      contextOf('FROM busybox\n'),
      400,
      /^Cannot locate specified Dockerfile: Other$/,
    ],
    ['/build', Buffer.from('no archive'.repeat(100)), 400, /invalid tar header/],
    ['/build?t=UPPER', contextOf('FROM busybox\n'), 400, /must be lowercase/],
    ['/build?version=2', contextOf('FROM busybox\n'), 400, /^BuildKit is not supported/],
    ['/build?remote=file:///x', Buffer.alloc(0), 501, /building from file:\/\/\/x is not supported/],
    ['/build?version=3', Buffer.alloc(0), 400, /^invalid version "3"/],
    ['/build?isolation=hyperv', Buffer.alloc(0), 400, /^unsupported isolation/],
    ['/build?securityopt=a', Buffer.alloc(0), 400, /^security options are not supported/],
    ['/build?labels={"a":1}', Buffer.alloc(0), 400, /^error reading labels/],
    ['/build?ulimits=[{', Buffer.alloc(0), 400, /^error reading ulimits/],
    ['/build?buildargs=nope', Buffer.alloc(0), 400, /^error reading build args/],
  ];
  for (const [target, body, status, message] of wrong) {
    const answer = await api.ask('POST', target, { body });
    t.is(answer.status, status, target);
    t.regex((JSON.parse(answer.text) as { message: string }).message, message);
  }
});

test('build API: closing the connection cancels the build', async (t) => {
  const api = await openApi(t);
  const body = contextOf('FROM busybox\nRUN echo started; sleep 1000\n');
  const ended = new Promise<void>((resolve) => {
    const run = api.runner.run.bind(api.runner);
    api.runner.run = (request) => run(request).finally(resolve);
  });
  await api.ask('POST', '/build', {
    body,
    onPiece: (text) => (text.includes('"started\\n"') ? 'leave' : undefined),
  });
  await ended;
  // The server cleans up after the client has disconnected, so there is no response to wait for.
  await t.notThrowsAsync(waitFor('nothing is left of it', () => leftovers(api).length === 0));
});

test('build API: POST /build/cancel cancels the build with this id', async (t) => {
  const api = await openApi(t);
  let cancelled: Promise<Answer> | undefined;
  const answer = await api.ask('POST', '/build?buildid=mine', {
    body: contextOf('FROM busybox\nRUN echo started; sleep 1000\n'),
    onPiece: (text) => {
      if (text.includes('"started\\n"')) cancelled ??= api.ask('POST', '/build/cancel?id=mine');
      return undefined;
    },
  });
  t.like(messages(answer).at(-1), { error: 'Build cancelled' });
  t.is((await cancelled)?.status, 204);
  t.is((await api.ask('POST', '/build/cancel')).status, 400);
});

test('images API: an imported image can be saved and loaded again', async (t) => {
  const api = await openApi(t);
  const changes = query({ fromSrc: '-', repo: 'made', tag: '1', message: 'mine', changes: 'CMD ["/x"]' });
  const imported = await api.ask('POST', `/images/create?${changes}`, {
    body: tarOf({ name: 'x', content: 'x' }),
  });
  t.deepEqual(messages(imported), [{ status: api.store.resolve('made:1') }]);
  t.deepEqual(api.store.find('made:1').config.config?.Cmd, ['/x']);
  const bad = await api.ask('POST', '/images/create?fromSrc=-&changes=RUN%20x', { body: Buffer.alloc(1024) });
  t.deepEqual([bad.status, JSON.parse(bad.text)], [400, { message: 'run is not a valid change command' }]);
  const saved = await api.ask('GET', '/images/get?names=made:1');
  t.is(saved.type, 'application/x-tar');
  await api.ask('DELETE', '/images/made:1');
  const loaded = await api.ask('POST', '/images/load?quiet=1', { body: Buffer.from(saved.text, 'latin1') });
  t.deepEqual(messages(loaded), [{ stream: 'Loaded image: made:1\n' }]);
  t.is((await api.ask('GET', '/images/nowhere/get')).status, 404);
  const failed = await api.ask('POST', '/images/load', { body: Buffer.from('no archive'.repeat(100)) });
  t.is(failed.status, 200, 'as in Docker, the error is a message of the stream');
  t.regex(String(messages(failed)[0]?.['error']), /invalid tar header/);
});

test('images API: push and pull report their progress like Docker', async (t) => {
  const api = await openApi(t);
  const { host } = await startRegistry(t);
  await api.ask('POST', `/images/busybox/tag?${query({ repo: `${host}/box`, tag: '1' })}`);
  const pushed = messages(
    await api.ask('POST', `/images/${host}/box/push?tag=1`, { headers: { 'x-registry-auth': 'e30=' } }),
  );
  const layer = api.base.content.layers[0]?.digest.slice(7, 19);
  const { digest, size } = api.base.manifest;
  t.deepEqual(pushed[0], { status: `The push refers to repository [${host}/box]` });
  t.deepEqual(pushed[1], { status: 'Preparing', progressDetail: {}, id: layer });
  t.true(
    pushed.some(
      ({ status, progress }) => status === 'Pushing' && /^\[=+> *\] +\S+B\/\S+B$/.test(String(progress)),
    ),
  );
  t.deepEqual(pushed.at(-2), { status: `1: digest: ${digest} size: ${size}` });
  t.deepEqual(pushed.at(-1), { progressDetail: {}, aux: { Tag: '1', Digest: digest, Size: size } });
  const pulled = messages(
    await api.ask('POST', `/images/create?${query({ fromImage: `${host}/box`, tag: '1' })}`),
  );
  t.deepEqual(pulled[0], { status: 'Pulling from box', id: '1' });
  t.deepEqual(pulled[1], { status: 'Already exists', progressDetail: {}, id: layer });
  t.deepEqual(pulled.slice(-2), [
    { status: `Digest: ${digest}` },
    { status: `Status: Image is up to date for ${host}/box:1` },
  ]);
  const missing = await api.ask('POST', `/images/create?${query({ fromImage: `${host}/box`, tag: '2' })}`);
  t.is(missing.status, 404);
  t.regex(missing.text, /manifest for .*\/box:2 not found: manifest unknown: manifest unknown/);
  const described = JSON.parse((await api.ask('GET', `/distribution/${host}/box:1/json`)).text);
  t.deepEqual(described.Descriptor, { mediaType: api.base.manifest.mediaType, digest, size });
  t.like(described.Platforms[0], { os: 'linux' });
  const login = { username: 'me', password: 'x', serveraddress: host };
  const headers = { 'content-type': 'application/json' };
  const auth = await api.ask('POST', '/auth', { body: JSON.stringify(login), headers });
  t.deepEqual(JSON.parse(auth.text), { IdentityToken: '', Status: 'Login Succeeded' });
});

test('images API: prune reports the removed images and their size', async (t) => {
  const api = await openApi(t);
  await api.ask('POST', '/build', { body: contextOf('FROM busybox\nRUN echo 12345 > /x\n') });
  t.deepEqual(JSON.parse((await api.ask('POST', '/images/prune?filters={"label":["none"]}')).text), {
    ImagesDeleted: null,
    SpaceReclaimed: 0,
  });
  const kept = await api.ask('POST', '/build/prune?keep-storage=1000000');
  t.deepEqual(JSON.parse(kept.text), { CachesDeleted: null, SpaceReclaimed: 0 });
  t.is((await api.ask('POST', `/build/prune?${query({ filters: '{"color":["red"]}' })}`)).status, 400);
  const pruned = JSON.parse((await api.ask('POST', '/build/prune')).text);
  t.is(pruned.SpaceReclaimed, 6);
  t.is(pruned.CachesDeleted.length, 2);
});

test("API: null, which Docker's Go SDK sends for unset maps and lists, counts as empty", async (t) => {
  const api = await openApi(t);
  const nulls = ['buildargs', 'labels', 'cachefrom', 'ulimits', 'outputs'].map((name) => `${name}=null`);
  const built = await api.ask('POST', `/build?t=app&${nulls.join('&')}`, {
    body: contextOf('FROM busybox\n'),
  });
  t.deepEqual(messages(built).at(-1), { stream: 'Successfully tagged app:latest\n' });
  for (const target of [
    '/images/json?filters=null',
    '/images/json?filters={"label":null}',
    '/images/app/json?platform=null',
  ])
    t.is((await api.ask('GET', target)).status, 200, target);
});

test('images API: inspect has the same fields in API 1.54 as in 1.51', async (t) => {
  const api = await openApi(t);
  const inspect = async (version: string) => (await api.ask('GET', `/v${version}/images/busybox/json`)).text;
  t.is(await inspect('1.54'), await inspect('1.51'));
});

test('images API: names that are reserved or look like an id are refused', async (t) => {
  const api = await openApi(t);
  const tagged = await api.ask('POST', '/images/busybox/tag?repo=sha256&tag=x');
  t.deepEqual([tagged.status, /ambiguous tag using digest algorithm/.test(tagged.text)], [400, true]);
  t.is((await api.ask('POST', '/images/create?fromImage=scratch')).status, 403);
});

test('images API: the filter until excludes an image made at that time', async (t) => {
  const api = await openApi(t);
  const listed = async (ms: number): Promise<number> => {
    const filters = JSON.stringify({ until: [new Date(ms).toISOString()] });
    return (JSON.parse((await api.ask('GET', `/images/json?${query({ filters })}`)).text) as unknown[])
      .length;
  };
  const createdMs = Date.parse(api.base.config.created ?? '');
  t.deepEqual([await listed(createdMs), await listed(createdMs + 1)], [0, 1]);
});

test('images API: SharedSize counts the layers of other listed images, not those of intermediate ones', async (t) => {
  const api = await openApi(t);
  await api.ask('POST', '/build?t=app', { body: contextOf('FROM busybox\nRUN echo 12345 > /x\nENV A=1\n') });
  const { text } = await api.ask('GET', '/images/json?shared-size=1&filters={"reference":["app"]}');
  const base = api.store.sizeOf(api.base);
  t.like(JSON.parse(text), [{ Size: base + 6, SharedSize: base }]);
});
