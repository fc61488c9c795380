import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, symlinkSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { spellingsOf, volumeRootsOf } from '#deploy/cli/compose/folders/binds.ts';
import { NEW_STACK } from '#deploy/cli/compose/folders/places.ts';
import { chooseFolderImages } from '#deploy/cli/stack/folders/folder-images.ts';
import { archiveOf } from '#deploy/cli/stack/folders/send-folders.ts';
import { normalTaskOf } from '#manager/orchestrator/normal-spec.ts';
import { ApiError } from '#proto/api/client.ts';
import { trackAll } from '#test/support/git.ts';
import { checkout, deployed, stateOf } from './checkout.ts';

test('folders: a missing folder becomes a volume, and a path in it a subpath', async (t) => {
  const { mounts, uploads, said } = await deployed(checkout(t), {
    data: {},
    'data/logs': { read_only: true },
  });
  t.regex(mounts[0]?.source ?? '', /^shop_data-\w{8}$/);
  t.like(mounts, [
    { type: 'volume', volume: { subpath: 'files', noCopy: true } },
    { source: mounts[0]?.source, readOnly: true, volume: { subpath: 'files/logs' } },
  ]);
  t.deepEqual(uploads, []);
  t.regex(said, /^\.\/data does not exist, so .* in the new volume shop_data-\w{8}$/);
  t.regex((await deployed(checkout(t), { 'ngnix.conf': {} })).said, /does not exist.*If you meant a file/);
});

test('folders: a missing read-only folder shows the volumes in it, also after their last writer has left', async (t) => {
  const directory = checkout(t);
  const first = await deployed(directory, { data: { read_only: true }, 'data/sub/db': { target: '/db' } });
  const [outer, inner, written] = first.mounts;
  t.like(outer, { type: 'tmpfs', readOnly: true });
  t.like(inner, { source: written?.source, target: `${outer?.target}/sub/db`, readOnly: true });
  const second = await deployed(directory, { data: { read_only: true } }, stateOf(first.stack));
  t.deepEqual(second.mounts, [outer, inner]);
});

test('folders: a volume keeps its path when the file mounts a path around or in it', (t) => {
  t.deepEqual(volumeRootsOf(['/p/a', '/p/a/b', '/p/ab'], []), ['/p/a', '/p/ab']);
  t.deepEqual(volumeRootsOf(['/p'], ['/p/a/b', '/q']), ['/p', '/p/a/b']);
  t.deepEqual(volumeRootsOf(['/p/a/b/c'], ['/p/a', '/p/a/b']), ['/p/a/b']);
});

test('folders: databases and ignored files are sent apart from the others, and only to a new volume', async (t) => {
  const files = {
    'app/main': '',
    'app/pg/PG_VERSION': '17',
    'app/a.db': 'SQLite format 3\0',
    'app/zone.db': 'text',
  };
  const directory = checkout(t, { ...files, 'app/up/photo': '', '.gitignore': 'up/' });
  execFileSync('git', ['init', '-q', directory]);
  const first = await deployed(directory, { app: {} });
  t.deepEqual(first.sent, [
    ['/a.db', '/pg/PG_VERSION', '/up/photo'],
    ['/main', '/zone.db'],
  ]);
  t.regex(first.said, /never again: \.\/app\/a\.db, \.\/app\/pg, \.\/app\/up \(18B\)/);
  const second = await deployed(directory, { app: {} }, stateOf(first.stack));
  t.deepEqual(second.sent, [['/main', '/zone.db']]);
  t.deepEqual(normalTaskOf(second.spec.task), normalTaskOf(first.spec.task));
});

test('folders: a file that Git keeps among ignored ones belongs to the project', async (t) => {
  const directory = checkout(t, {
    'up/.keep': '',
    'up/photo': '',
    'log/a': '',
    '.gitignore': 'up/*\n!.keep\nlog\n',
  });
  execFileSync('git', ['init', '-q', directory]);
  t.deepEqual((await deployed(directory, { up: {}, log: {} })).sent, [['/photo'], ['/.keep'], ['/a']]);
});

test('folders: the data is sent again if the first deployment has left its volume empty', async (t) => {
  const directory = checkout(t, { 'db/ibdata1': 'rows' });
  const first = await deployed(directory, { db: {} });
  const empty = stateOf(first.stack, 0);
  t.deepEqual((await deployed(directory, { db: {} }, { ...empty, services: new Map() })).sent, [
    ['/ibdata1'],
  ]);
  t.deepEqual((await deployed(directory, { db: {} }, empty)).mounts, first.mounts);
});

test('folders: only names, contents and permissions of files change the image', async (t) => {
  const imageOf = async (directory: string) => (await deployed(directory, { conf: {} })).uploads[0]?.image;
  const [one, other] = [
    checkout(t, { 'conf/a': '1' }),
    checkout(t, {
      'conf/a': '1',
      'conf/lib/.git/index': '',
      'conf/.DS_Store': '',
      'conf/._a': '',
      'conf/b/Thumbs.db': '',
    }),
  ];
  mkdirSync(join(other, 'conf/empty'));
  chmodSync(join(other, 'conf/a'), 0o666);
  utimesSync(join(other, 'conf/a'), 1, 1);
  t.is(await imageOf(other), await imageOf(one));
  chmodSync(join(other, 'conf/a'), 0o755);
  const images = [one, other, checkout(t, { 'conf/a': '2' }), checkout(t, { 'conf/b': '1' })].map(imageOf);
  t.is(new Set(await Promise.all(images)).size, 4);
});

test('folders: a checkout that lacks the files keeps them', async (t) => {
  const first = await deployed(checkout(t, { 'up/a': '', 'up/b': '' }), { up: {} });
  const bare = await deployed(checkout(t), { up: {} }, stateOf(first.stack));
  t.deepEqual(normalTaskOf(bare.spec.task), normalTaskOf(first.spec.task));
  t.regex(bare.said, /stay in its volume\. To remove one, run/);
});

test('folders: if the node cannot list what it was sent, fewer files cause a warning', async (t) => {
  const first = await deployed(checkout(t, { 'up/a': '', 'up/b': '' }), { up: {} });
  const silent = { ...stateOf(first.stack), sentFilesOf: async () => ({ failure: 'w1 is down' }) };
  const fewer = checkout(t, { 'up/a': '' });
  t.regex(
    (await deployed(fewer, { up: {} }, silent)).warnings[0]?.Message ?? '',
    /w1 is down.*the others stay/,
  );
});

test('folders: a checkout that Git cannot read is refused, unless the mount says what its files are', async (t) => {
  const directory = checkout(t, { 'up/a': '', '.git': 'gitdir: gone' });
  t.regex((await deployed(directory, { up: {} })).problems[0]?.Message ?? '', /Git fails \(.+\): repair/);
  t.deepEqual((await deployed(directory, { up: { 'x-shoal-path': 'data' } })).problems, []);
});

test.serial('folders: without Git, only a checkout is refused', async (t) => {
  const { PATH } = process.env;
  t.teardown(() => void Object.assign(process.env, { PATH }));
  process.env['PATH'] = checkout(t);
  t.regex(
    (await deployed(checkout(t, { 'up/a': '', '.git/HEAD': '' }), { up: {} })).said,
    /Git is not installed/,
  );
  t.deepEqual((await deployed(checkout(t, { 'up/a': '' }), { up: {} })).sent, [['/a']]);
});

test('folders: a preview gets no byte of data, and an empty file for a mounted database', async (t) => {
  const data = { 'app/a.sqlite3': 'customer', 'app/pg/PG_VERSION': 'customer', 'b.sqlite3': 'customer' };
  const directory = checkout(t, { ...data, 'app/main': 'code' });
  trackAll(directory);
  const { sent, uploads, said } = await deployed(directory, { app: {}, 'b.sqlite3': {} }, NEW_STACK, true);
  t.deepEqual(sent, [[], ['/main'], ['']]);
  t.false(
    Buffer.concat(uploads.flatMap(({ entries }) => [...archiveOf(entries, () => undefined)])).includes(
      'customer',
    ),
  );
  t.regex(said, /a preview starts without data/);
});

test('folders: .DS_Store becomes no config, and one that 0.5.0 has made replaces no task', async (t) => {
  const directory = checkout(t, { 'init/1.sql': '1', 'init/.DS_Store': '1' });
  const { task } = (await deployed(directory, { init: { read_only: true } })).spec;
  const { configs = [] } = task.container;
  t.deepEqual(
    configs.map(({ target }) => target?.name),
    ['/m/init/1.sql'],
  );
  const desktop = configs.flatMap((each) =>
    each.target ? { ...each, target: { ...each.target, name: '/m/init/.DS_Store' } } : [],
  );
  const former = { ...task, container: { ...task.container, configs: [...configs, ...desktop] } };
  t.deepEqual(normalTaskOf(task), normalTaskOf(former));
});

test('folders: a large read-only folder is an image, with the volumes in it mounted on top', async (t) => {
  const directory = checkout(t, { 'site/big': 'x'.repeat(2e6), 'site/cache/old': '' });
  const { mounts, sent } = await deployed(directory, {
    site: { read_only: true },
    'site/cache': { target: '/cache' },
  });
  t.like(mounts, [
    { type: 'image', target: '/m/site', readOnly: true },
    { type: 'volume', target: '/m/site/cache', readOnly: true },
    { type: 'volume', target: '/cache' },
  ]);
  t.deepEqual(sent, [['/old'], ['/big']]);
});

test('folders: x-shoal-path overrides what the files suggest', async (t) => {
  const directory = checkout(t, { 'db/PG_VERSION': '17', 'conf/a': '' });
  const withKind = (path: string, kind: string) => deployed(directory, { [path]: { 'x-shoal-path': kind } });
  t.deepEqual((await withKind('db', 'empty')).sent, []);
  t.regex((await withKind('db', 'files')).uploads[0]?.image ?? '', /:1-\w+$/);
  t.regex((await withKind('conf', 'data')).said, /never again: \.\/conf /);
  t.like((await withKind('db', 'host')).mounts, [{ type: 'bind', source: join(directory, 'db') }]);
  t.regex((await withKind('db', 'copy')).said, /expected one of files, data, empty, host/);
});

test('folders: what a stack of 0.4.0 runs as a bind or as configs stays so', async (t) => {
  const directory = checkout(t, { 'conf/a': 'a', 'acme.json': '' });
  const mounts = [{ Type: 'bind', Source: join(directory, 'pg') }];
  const running = {
    ...NEW_STACK,
    services: new Map([['shop_web', { isJob: false, mounts, configTargets: ['/m/acme.json'] }]]),
  };
  const { spec, said } = await deployed(
    directory,
    { pg: {}, 'acme.json': {}, conf: { read_only: true } },
    running as never,
  );
  const { container } = spec.task;
  const released = [
    { type: 'bind', source: join(directory, 'pg'), target: '/m/pg' },
    { type: 'tmpfs', target: '/m/conf', tmpfs: { mode: 0o755 } },
  ] as const;
  t.deepEqual(
    normalTaskOf(spec.task),
    normalTaskOf({ ...spec.task, container: { ...container, mounts: released } }),
  );
  t.is(container.configs?.length, 2);
  t.regex(said, /pg stays a path of the node/);
});

test("folders: $PWD with a symbolic link names the project's folder, and the root folder is no project's", (t) => {
  const directory = checkout(t, { 'real/shop/a': '' });
  symlinkSync('real', join(directory, 'link'));
  t.true(
    spellingsOf(join(directory, 'real/shop'), join(directory, 'link')).includes(join(directory, 'link/shop')),
  );
  t.deepEqual(spellingsOf('/', '/'), []);
});

test('folders: a name that an image cannot hold is refused, with the ways out', async (t) => {
  const { problems } = await deployed(checkout(t, { 'a/.wh.b': '' }), { a: {} });
  t.regex(problems[0]?.Message ?? '', /^\.\/a has \.wh\.b, .*x-shoal-path: empty/);
});

test('folders: an upload fails if a file changes while others are read', async (t) => {
  const directory = checkout(t, { 'db/PG_VERSION': '17', 'db/wal': 'a' });
  const { uploads } = await deployed(directory, { db: {} });
  let reads = 0;
  const write = (): void => void (++reads === 2 && writeFileSync(join(directory, 'db/PG_VERSION'), 'longer'));
  t.throws(() => [...archiveOf(uploads[0]?.entries ?? [], write)], { message: /PG_VERSION has changed/ });
});

test("folders: another user's image of the same files is kept, unless the cluster has lost it", async (t) => {
  const read = await deployed(checkout(t, { 'conf/a': '' }), { conf: {} });
  const image = `shoal.internal/team/${read.uploads[0]?.image}@sha256:1`;
  const stack = JSON.parse(JSON.stringify(read.stack).replace(read.uploads[0]?.image ?? '', image));
  const answering = (status: number) => ({ call: () => Promise.reject(new ApiError(status, 'no')) });
  const choose = (status: number) =>
    chooseFolderImages({ ...read, running: stateOf(stack) }, answering(status), '');
  t.deepEqual(await choose(403), { stack, missing: [] });
  t.like((await choose(404)).missing, [
    { image: `shoal.internal/project.folders/${read.uploads[0]?.image}` },
  ]);
});
