import { execFileSync } from 'node:child_process';
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { sentFiles } from '#agent/core/files/folders/fill-record.ts';
import { type SyncResult, syncFolder } from '#agent/core/files/folders/sync-job.ts';
import type { JobContext } from '#agent/core/files/helpers/container-view.ts';
import { NEW_STACK } from '#deploy/cli/compose/folders/places.ts';
import { archiveOf } from '#deploy/cli/stack/folders/send-folders.ts';
import { checkout, deployed, stateOf } from '../../../unit/deploy/cli/compose/checkout.ts';

/* What a volume loses when the project's folder `up` lacks a file: the client's archives, merged as a node does. */

function git(cwd: string, ...commands: string[]): void {
  const settings = ['user.name=a', 'user.email=a@example.com', 'protocol.file.allow=always'].flatMap(
    (each) => ['-c', each],
  );
  for (const command of commands)
    execFileSync('git', [...settings, ...command.split(' ')], { cwd, stdio: 'pipe' });
}

function committed(t: ExecutionContext, files: Record<string, string>): string {
  const directory = checkout(t, files);
  git(directory, 'init', 'add -A', 'commit -m files');
  return directory;
}

class Volume {
  readonly path: string;
  readonly #t: ExecutionContext;
  #state = NEW_STACK;

  constructor(t: ExecutionContext) {
    this.#t = t;
    this.path = checkout(t);
  }

  async deploy(directory: string, { mount = {}, isOldClient = false } = {}) {
    const { stack, uploads, said } = await deployed(directory, { up: mount }, this.#state);
    this.#state = { ...stateOf(stack), sentFilesOf: async () => sentFiles(this.path) };
    const { entries = [], manifest, isForced } = uploads.at(-1) ?? {};
    const input = Buffer.concat([...archiveOf(entries, () => undefined, isOldClient ? undefined : manifest)]);
    const root = checkout(this.#t);
    execFileSync('tar', ['-xC', root], { input });
    return { said, root, isForced, ...this.apply(root) };
  }

  apply(root: string, subpath = 'files', isRestored = false): SyncResult {
    const context: Pick<JobContext, 'progress'> = { progress: () => undefined };
    return syncFolder(
      { volume: this.path, subpath, image: { id: root, root }, isRestored },
      context as JobContext,
    );
  }

  get names(): string {
    return readdirSync(join(this.path, 'files'), { recursive: true }).sort().join(' ');
  }
}

const KEEP = { 'up/keep': '' };
const AS_FILES = { mount: { 'x-shoal-path': 'files' } };

test('removed files: those of a folder without Git stay after a deployment from CI, and the plan says so once', async (t) => {
  const volume = new Volume(t);
  await volume.deploy(checkout(t, { ...KEEP, 'up/a b': '' }));
  const { said } = await volume.deploy(committed(t, KEEP));
  t.regex(said, /^\.\/up\/a b: .* stay in the volume.* shop_web -- rm -rf '\/m\/up\/a b'"/);
  t.like(await volume.deploy(committed(t, { 'up/keep': '2' })), { said: '', left: { count: 0 } });
  t.is(volume.names, 'a b keep');
});

test('removed files: a deployment deletes only what Git tracked, also if it returns to earlier files', async (t) => {
  const volume = new Volume(t);
  const first = await volume.deploy(committed(t, { ...KEEP, 'up/old/a': '' }));
  const second = committed(t, { ...KEEP, 'up/new': '' });
  writeFileSync(join(second, 'up/photo'), '');
  t.regex((await volume.deploy(second)).said, /^\.\/up\/old\/a: removed from the project/);
  t.is(volume.names, 'keep new photo');
  t.deepEqual(volume.apply(first.root).left.first, ['/photo']);
  t.is(volume.names, 'keep old old/a photo');
});

test('rollback: deletes all that later deployments have added, and nothing that was there or that a task has written', async (t) => {
  const volume = new Volume(t);
  await volume.deploy(checkout(t, { ...KEEP, 'up/left': '' }));
  const { root } = await volume.deploy(checkout(t, KEEP));
  writeFileSync(join(volume.path, 'files/photo'), '');
  await volume.deploy(checkout(t, { ...KEEP, 'up/photo': '', 'up/edited': '', 'up/conf.d/bad': '' }));
  await volume.deploy(checkout(t, { ...KEEP, 'up/edited': '', 'up/new': '' }));
  writeFileSync(join(volume.path, 'files/edited'), 'by a task');
  t.is(volume.names, 'conf.d conf.d/bad edited keep left new photo');
  volume.apply(root, 'files', true);
  t.is(volume.names, 'edited keep left photo');
});

test('rollback: deletes what was added to the version that a record of 0.6.0 names', async (t) => {
  const volume = new Volume(t);
  const { root } = await volume.deploy(checkout(t, KEEP));
  const path = join(volume.path, 'deployed.json');
  const { applied: _applied, added: _added, ...record } = JSON.parse(readFileSync(path, 'utf8'));
  writeFileSync(path, JSON.stringify(record));
  await volume.deploy(checkout(t, { ...KEEP, 'up/new': '' }));
  volume.apply(root, 'files', true);
  t.is(volume.names, 'keep');
});

test('rollback: a folder that another mount uses stays in place, although the earlier version lacks it', async (t) => {
  const volume = new Volume(t);
  const first = await volume.deploy(committed(t, KEEP));
  await volume.deploy(committed(t, { ...KEEP, 'up/part/a': '', 'up/other/a': '' }));
  volume.apply((await new Volume(t).deploy(committed(t, { 'up/a': '' }))).root, 'files/part');
  volume.apply(first.root);
  t.is(volume.names, 'keep part');
});

test("deleted mount: a file gets the project's version again, and the next version is no conflict", async (t) => {
  const [volume, conf] = [new Volume(t), (content: string) => committed(t, { up: content })];
  const imageOf = async (content: string) => (await new Volume(t).deploy(conf(content), AS_FILES)).root;
  const [first, file] = [await imageOf('1'), join(volume.path, 'files/conf')];
  const folder = await volume.deploy(committed(t, { ...KEEP, 'up/conf': '1' }));
  volume.apply(first, 'files/conf');
  for (const name of ['conf', 'keep']) rmSync(join(volume.path, 'files', name));
  volume.apply(folder.root);
  volume.apply(first, 'files/conf');
  t.is(readFileSync(file, 'utf8'), '1');
  t.is(volume.names, 'conf');
  t.is(volume.apply(await imageOf('2'), 'files/conf').conflicts.count, 0);
  t.is(readFileSync(file, 'utf8'), '2');
});

test('deleted mount: a directory gets its files again, but not while it exists', async (t) => {
  const volume = new Volume(t);
  const { root } = await new Volume(t).deploy(committed(t, { 'up/a': '', 'up/sub/b': '' }));
  volume.apply(root, 'files/part');
  rmSync(join(volume.path, 'files/part/a'));
  volume.apply(root, 'files/part');
  t.is(volume.names, 'part part/sub part/sub/b');
  rmSync(join(volume.path, 'files/part'), { recursive: true });
  volume.apply(root, 'files/part');
  t.is(volume.names, 'part part/a part/sub part/sub/b');
});

for (const [kind, opts] of Object.entries({ Git: {}, 'x-shoal-path: files': AS_FILES }))
  test(`rollback: what a task wrote before the project sent it stays, with ${kind}`, async (t) => {
    const volume = new Volume(t);
    const first = await volume.deploy(committed(t, KEEP), opts);
    writeFileSync(join(volume.path, 'files/photo'), 'upload');
    mkdirSync(join(volume.path, 'files/inbox'));
    const files = { ...KEEP, 'up/photo': 'upload', 'up/inbox/new': '' };
    for (const deployments of [1, 2]) {
      for (let count = 0; count < deployments; count++) await volume.deploy(committed(t, files), opts);
      volume.apply(first.root);
      t.is(volume.names, 'inbox keep photo');
    }
  });

test('rollback: a file that had stayed before it was committed stays again, as plans say', async (t) => {
  const [volume, files] = [new Volume(t), { ...KEEP, 'up/photo': '' }];
  await volume.deploy(checkout(t, files));
  const { root } = await volume.deploy(committed(t, KEEP));
  await volume.deploy(committed(t, files));
  t.deepEqual(volume.apply(root).left.first, ['/photo']);
  await volume.deploy(committed(t, files));
  t.regex((await volume.deploy(committed(t, KEEP))).said, /photo: .* stay in the volume/);
  t.is(volume.names, 'keep photo');
});

test("rollback: a task's change that was then committed stays, and a new version replaces it", async (t) => {
  const volume = new Volume(t);
  const page = join(volume.path, 'files/page');
  const first = await volume.deploy(committed(t, { 'up/page': 'first' }));
  writeFileSync(page, 'edited');
  await volume.deploy(committed(t, { 'up/page': 'edited' }));
  t.deepEqual(volume.apply(first.root).conflicts.first, ['/page']);
  t.is(readFileSync(page, 'utf8'), 'edited');
  await volume.deploy(committed(t, { 'up/page': 'new' }));
  t.is(readFileSync(page, 'utf8'), 'new');
});

test("removed files: the project's folders that came with the first data are deleted", async (t) => {
  const volume = new Volume(t);
  mkdirSync(join(volume.path, 'files/old'), { recursive: true });
  await volume.deploy(committed(t, { ...KEEP, 'up/old/a': '' }));
  await volume.deploy(committed(t, KEEP));
  t.is(volume.names, 'keep');
});

test('removed files: what Git begins to ignore stays, also if it was tracked, and also in later checkouts', async (t) => {
  const [volume, directory] = [new Volume(t), committed(t, { ...KEEP, 'up/1.jpg': '' })];
  writeFileSync(join(directory, 'up/2.jpg'), '');
  await volume.deploy(directory);
  git(directory, 'rm --cached up/1.jpg');
  writeFileSync(join(directory, '.gitignore'), '*.jpg');
  await volume.deploy(directory);
  await volume.deploy(committed(t, { 'up/keep': '2' }));
  t.is(volume.names, '1.jpg 2.jpg keep');
});

test('removed files: what 0.5.0 has sent or recorded stays, until x-shoal-path: files deletes it', async (t) => {
  const volume = new Volume(t);
  await volume.deploy(committed(t, { ...KEEP, 'up/a': '', 'up/b': '' }), { isOldClient: true });
  const record = join(volume.path, 'deployed.json');
  const { written, images } = JSON.parse(readFileSync(record, 'utf8'));
  writeFileSync(record, JSON.stringify({ written, images }));
  const directory = committed(t, KEEP);
  await volume.deploy(directory);
  t.is(volume.names, 'a b keep');
  writeFileSync(join(volume.path, 'files/b'), 'of a task');
  t.true((await volume.deploy(directory, AS_FILES)).isForced);
  t.is(volume.names, 'b keep');
  t.false((await volume.deploy(directory, AS_FILES)).isForced);
});

test('removed files: one that has stayed, or was then deleted by hand, is written when it returns', async (t) => {
  const volume = new Volume(t);
  await volume.deploy(checkout(t, { 'up/a': '1', 'up/b': '1' }));
  await volume.deploy(checkout(t, KEEP));
  rmSync(join(volume.path, 'files/b'));
  await volume.deploy(checkout(t, { 'up/a': '2', 'up/b': '1' }));
  t.deepEqual(
    ['a', 'b'].map((name) => readFileSync(join(volume.path, 'files', name), 'utf8')),
    ['2', '1'],
  );
});

test('removed files: a file replaces a directory only if Git tracked all in it', async (t) => {
  const [volume, directory] = [new Volume(t), committed(t, { 'up/a/b/c': '', 'up/d/e': '' })];
  writeFileSync(join(directory, 'up/d/photo'), '');
  await volume.deploy(directory);
  const { said, conflicts, root } = await volume.deploy(committed(t, { 'up/a': '', 'up/d': '' }));
  t.regex(said, /^\.\/up\/d: not written .* rm -rf \/m\/up\/d"/m);
  t.deepEqual([volume.names, conflicts.first], ['a d d/photo', ['/d']]);
  rmSync(join(volume.path, 'files/d'), { recursive: true });
  volume.apply(root);
  t.is(volume.names, 'a d');
});

test('removed files: a submodule tracks and ignores files, and loses none while it is not checked out', async (t) => {
  const [volume, directory] = [new Volume(t), committed(t, KEEP)];
  git(directory, `submodule add ${committed(t, { a: '', b: '', '.gitignore': 'cache' })} up/lib`);
  writeFileSync(join(directory, 'up/lib/cache'), '');
  t.regex((await volume.deploy(directory)).said, /never again: \.\/up\/lib\/cache/);
  git(join(directory, 'up/lib'), 'rm b');
  await volume.deploy(directory);
  git(directory, 'submodule deinit -f up/lib');
  await volume.deploy(directory);
  t.is(volume.names, 'keep lib lib/.gitignore lib/a');
  t.deepEqual((await deployed(directory, { 'up/lib': {} })).problems, []);
});

test('removed files: a sparse checkout deletes nothing that it leaves out', async (t) => {
  const [volume, directory] = [new Volume(t), committed(t, { 'up/a/1': '', 'up/b/1': '' })];
  await volume.deploy(directory);
  git(directory, 'sparse-checkout set up/a');
  t.deepEqual((await volume.deploy(directory)).left.first, ['/b/1']);
});

test('removed files: a name with decomposed accents is the one that Git prints composed', async (t) => {
  const [volume, directory] = [new Volume(t), committed(t, { ...KEEP, 'up/caf\u00e9': '' })];
  renameSync(join(directory, 'up/caf\u00e9'), join(directory, 'up/cafe\u0301'));
  await volume.deploy(directory);
  await volume.deploy(committed(t, KEEP));
  t.is(volume.names, 'keep');
});
