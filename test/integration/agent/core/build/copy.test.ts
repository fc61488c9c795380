// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Dockerfiles have placeholders of their own
import { execFileSync } from 'node:child_process';
import { lstatSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { xattrsOf } from '#agent/core/image/tree/attributes.ts';
import { tarOf } from '../image/support.ts';
import { buildOf, contextOf, type Files, fileIn, leftovers, openBench } from './support.ts';

const FILES: Files = {
  '.dockerignore': '# a comment\n*.log\nDocker*\n',
  'a.txt': { name: '', content: 'a', mode: 0o600, uid: 33, gid: 33 },
  'b.txt': 'b',
  'keep.log': 'x',
  'dir/in': 'in',
  'dir/link': { name: '', type: 'symlink', linkName: 'in' },
  'dir/tool': { name: '', content: 'tool', mode: 0o4755, xattrs: { 'user.note': 'kept' } },
};

test('COPY: copies files by name, pattern and folder, without an ignored Dockerfile', async (t) => {
  const bench = await openBench(t);
  const dockerfile = [
    'FROM busybox',
    'WORKDIR /w',
    'COPY a.txt renamed',
    'COPY a.txt sub/',
    'COPY *.txt all/',
    'COPY d?r/ merged',
    'COPY ["a.txt", "with space/"]',
    'COPY dir/link /linked',
    'COPY . /everything/',
  ].join('\n');
  const { image } = await buildOf(bench, contextOf(dockerfile, FILES));
  for (const [path, content] of Object.entries({
    'w/renamed': 'a',
    'w/sub/a.txt': 'a',
    'w/all/b.txt': 'b',
    'w/merged/in': 'in',
    'w/with space/a.txt': 'a',
    linked: 'in',
    'everything/keep.log': 'x',
    'everything/dir/in': 'in',
  })) {
    t.is(fileIn(bench, image, path), content, path);
  }
  t.is(fileIn(bench, image, 'everything/Dockerfile'), undefined);
});

test('COPY: files belong to root or the --chown user and keep their modes and attributes', async (t) => {
  const bench = await openBench(t);
  const dockerfile = [
    'FROM busybox',
    'COPY a.txt /w/renamed',
    'COPY dir /w/merged',
    'COPY --chown=web:other --chmod=640 a.txt /owned/file',
    'COPY --chown=5:6 dir /owned/dir',
  ].join('\n');
  const { image } = await buildOf(bench, contextOf(dockerfile, FILES));
  const at = (path: string): string => {
    const layer = bench.store.layers(image.id).find((folder) => fileThere(join(folder, path)));
    return join(layer ?? '', path);
  };
  const paths = ['w/renamed', 'owned/file', 'owned/dir/in', 'w/merged/tool'];
  const [renamed, owned, folder, tool] = paths.map((path) => lstatSync(at(path)));
  t.deepEqual([renamed?.uid, renamed?.gid, (renamed?.mode ?? 0) & 0o777], [0, 0, 0o600]);
  t.deepEqual([owned?.uid, owned?.gid, (owned?.mode ?? 0) & 0o777], [101, 200, 0o640]);
  t.deepEqual([folder?.uid, folder?.gid], [5, 6]);
  t.is((tool?.mode ?? 0) & 0o7777, 0o4755);
  t.is(xattrsOf(at('w/merged/tool')).get('user.note')?.toString(), 'kept');
});

function fileThere(path: string): boolean {
  return lstatSync(path, { throwIfNoEntry: false }) !== undefined;
}

test('COPY of a folder: merges with the destination, and the archive has the files of the unpacked layer', async (t) => {
  const bench = await openBench(t);
  const dockerfile = [
    'FROM busybox',
    'RUN mkdir -p /old/dir /old/tool/sub && echo own > /old/dir/own && echo x > /old/deep && ln -s /old /link',
    'COPY dir /link',
    'COPY other /old',
    'COPY --chown=5:6 --chmod=750 dir /new/place',
    'RUN rm -r /new',
    'COPY other /new',
    'COPY . /',
  ].join('\n');
  const files = {
    ...FILES,
    'dir/deep': { name: '', type: 'directory', xattrs: { 'user.note': 'kept' } },
    'dir/zero': '',
    'dir/zweiter': { name: '', type: 'link', linkName: 'dir/in' },
    'other/deep/x': 'x',
    'other/größe': 'x'.repeat(300_000),
  } as const;
  const { image } = await buildOf(bench, contextOf(dockerfile, files));
  const { diff_ids: diffIds } = image.config.rootfs;
  const trees = bench.store.layers(image.id).toReversed();
  for (const [at, tree] of [...trees.entries()].slice(1)) {
    const target = bench.store.blobs.temporary();
    const { diffId } = await bench.store.pool.run('pack', { tree, target, whiteouts: true });
    t.is(diffIds[at], diffId, `layer ${at}`);
  }
  const expected = { 'old/dir/own': 'own\n', 'old/tool': 'tool', 'old/in': 'in', 'old/zweiter': 'in' };
  for (const [path, content] of Object.entries(expected)) t.is(fileIn(bench, image, path), content, path);
  t.is(
    xattrsOf(join(trees[3] ?? '', 'old/deep'))
      .get('user.note')
      ?.toString(),
    'kept',
  );
});

test('COPY of 1,000 files: the layer has the same files, whether or not a later instruction of the build needs them', async (t) => {
  const folders = ['dir', ...Array.from({ length: 10 }, (_, at) => `dir/${at}`), 'dir/deep'];
  const entries = folders.map((name) => [name, { name, type: 'directory', mode: 0o750 }] as const);
  const many = Array.from({ length: 1000 }, (_, at) => [`dir/${at % 10}/file${at}`, `${at}`.repeat(at)]);
  const files: Files = {
    ...Object.fromEntries(entries),
    ...FILES,
    ...Object.fromEntries(many),
    '.dockerignore': '',
  };
  const copy = 'FROM busybox\nRUN mkdir -m 700 /place\nCOPY --chown=5:6 dir /place';
  const layers = new Set<string | undefined>();
  for (const dockerfile of [copy, `${copy}\nRUN true`]) {
    const bench = await openBench(t);
    const { store } = bench;
    const { image } = await buildOf(bench, contextOf(dockerfile, files));
    await store.unpacked(image);
    const [tree = ''] = store.layers(image.id);
    const { diffId } = await store.pool.run('pack', {
      tree,
      target: store.blobs.temporary(),
      whiteouts: true,
    });
    layers.add(diffId).add(image.config.rootfs.diff_ids.at(-1));
  }
  t.is(layers.size, 1);
});

test('COPY: symbolic links in the destination are resolved as in a container', async (t) => {
  const bench = await openBench(t);
  const dockerfile =
    'FROM busybox\nRUN mkdir -p /real /a && ln -s /real /a/link && ln -s ../../../../real /up\nCOPY f /a/link/\nCOPY f /up/g\n';
  const { image } = await buildOf(bench, contextOf(dockerfile, { f: 'f' }));
  t.is(fileIn(bench, image, 'real/f'), 'f');
  t.is(fileIn(bench, image, 'real/g'), 'f');
});

test('ADD: unpacks context archives with any compression and copies other files', async (t) => {
  const bench = await openBench(t);
  const inner = tarOf(
    { name: 'in/file', content: 'unpacked', uid: 12 },
    { name: 'in/link', type: 'symlink', linkName: '/etc' },
  );
  const packed = (program: string): Buffer => execFileSync(program, ['-c'], { input: inner });
  const files = {
    'a.tar': inner,
    'b.tgz': packed('gzip'),
    'c.bin': packed('xz'),
    'd.tar.bz2': packed('bzip2'),
    'e.gz': execFileSync('gzip', ['-c'], { input: 'only a file' }),
  };
  const dockerfile = ['a.tar', 'b.tgz', 'c.bin', 'd.tar.bz2', 'e.gz']
    .map((name) => `ADD ${name} /${name}.out/`)
    .join('\n');
  const { image } = await buildOf(
    bench,
    contextOf(`FROM busybox\n${dockerfile}\nCOPY a.tar /kept/\n`, files),
  );
  for (const name of ['a.tar', 'b.tgz', 'c.bin', 'd.tar.bz2']) {
    t.is(fileIn(bench, image, `${name}.out/in/file`), 'unpacked', name);
  }
  t.not(fileIn(bench, image, 'e.gz.out/e.gz'), undefined);
  t.not(fileIn(bench, image, 'kept/a.tar'), undefined);
});

test('build context and ADD: names in an archive that begin with .. stay in its folder', async (t) => {
  const bench = await openBench(t);
  const inner = tarOf({ name: '../../../inner', content: 'x' });
  const context = contextOf('FROM scratch\nADD a.tar /x/\n', { '../a.tar': inner });
  const { image } = await buildOf(bench, context);
  t.is(fileIn(bench, image, 'x/inner'), 'x');
  t.deepEqual(leftovers(bench), []);
});
