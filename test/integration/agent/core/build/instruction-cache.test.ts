import test, { type ExecutionContext } from 'ava';
import type { BuildOptions } from '#agent/core/build/build.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { makeImage } from '../image/support.ts';
import { solved, sourcesOf } from './solving.ts';
import { type Bench, buildOf, contextOf, fileIn, openBench } from './support.ts';

/* Which instructions come from the cache. The generated changes of test/support/builds/changes check many more. */

const RANDOM = 'cat /proc/sys/kernel/random/uuid';

interface Built {
  readonly image: StoredImage;
  /** The instructions that changed files and were not cached. */
  readonly executed: readonly string[];
  read(path: string): string | undefined;
}

type Files = Readonly<Record<string, string>>;
type Build = (lines: readonly string[], files?: Files, options?: Partial<BuildOptions>) => Promise<Built>;

async function openBuilder(t: ExecutionContext): Promise<{ bench: Bench; build: Build }> {
  const bench = await openBench(t);
  const build: Build = async (lines, files, options) => {
    const result = await solved(bench, lines.join('\n'), sourcesOf(t, files), options);
    const events = result.report.lines;
    const done = events.flatMap((line) => /^done ((?:RUN|COPY|WORKDIR) .*)/.exec(line)?.[1] ?? []);
    const image = result.image as StoredImage;
    const executed = done.filter((text) => !events.includes(`cached ${text}`));
    return { image, executed, read: (path) => fileIn(bench, image, path) };
  };
  return { bench, build };
}

test('a renamed file with the same content is copied under its new name, in both builders', async (t) => {
  const { bench, build } = await openBuilder(t);
  const lines = ['FROM busybox', 'COPY *.jar /app/'];
  for (const name of ['app-1.0.jar', 'app-1.1.jar']) {
    t.is((await build(lines, { [name]: 'x' })).read(`app/${name}`), 'x');
    const classic = await buildOf(bench, contextOf(lines.join('\n'), { [name]: 'x' }), { tags: [name] });
    t.is(fileIn(bench, classic.image, `app/${name}`), 'x');
  }
  const context = contextOf(lines.join('\n'), { 'app-2.0.jar': 'x' });
  const { image } = await buildOf(bench, context, { cacheFrom: ['app-1.0.jar'] });
  t.is(fileIn(bench, image, 'app/app-2.0.jar'), 'x');
});

test('changed metadata: instructions stay cached, the image has the new values, and keeps its id', async (t) => {
  const { build } = await openBuilder(t);
  const linesOf = (n: number): string[] => [
    ...['FROM busybox AS base', `LABEL version=${n}`, `EXPOSE ${n}`, `CMD ["${n}"]`, `MAINTAINER m${n}`],
    ...[`RUN ${RANDOM} > /a`, 'FROM base', `VOLUME /v${n}`, `RUN ${RANDOM} > /b`, `ENV A=${n}`, 'COPY f /'],
  ];
  const first = await build(linesOf(1), { f: 'x' });
  const second = await build(linesOf(2), { f: 'x', unread: 'y' });
  t.deepEqual(second.executed, []);
  t.deepEqual(second.image.chain, first.image.chain);
  t.is((await build(linesOf(2), { f: 'x' })).image.id, second.image.id);
  t.is((await build(linesOf(1), { f: 'x' })).image.id, first.image.id);
  const cold = await build(linesOf(2), { f: 'x' }, { noCache: true });
  const facts = ({ image: { config } }: Built): unknown[] => [
    ...[config.author, config.config],
    config.history?.map(({ created: _, ...entry }) => entry),
  ];
  t.deepEqual(facts(second), facts(cold));
});

test('the result of an instruction contains no configuration, which an exported cache would reveal', async (t) => {
  const { bench, build } = await openBuilder(t);
  await build(['FROM busybox', 'ENV TOKEN=planted', 'WORKDIR /app']);
  const instructions = bench.store.table.images().filter(({ cacheKey }) => cacheKey !== undefined);
  t.is(instructions.length, 1);
  t.notRegex(JSON.stringify(instructions), /planted/);
});

test('a changed instruction executes the later ones, also if it changes no files', async (t) => {
  const { build } = await openBuilder(t);
  await build(['FROM busybox', 'RUN true 1', 'RUN true']);
  t.deepEqual((await build(['FROM busybox', 'RUN true 2', 'RUN true'])).executed, ['RUN true 2', 'RUN true']);
});

test('a rebuilt stage with equal files leaves the instructions that copy or mount them cached', async (t) => {
  const { build } = await openBuilder(t);
  const linesOf = (name: string): string[] => [
    ...[`FROM busybox AS ${name}`, `RUN echo same > /f; echo ${name} > /g`],
    ...['FROM busybox', `COPY --from=${name} /f /`, `RUN --mount=from=${name},source=/f,target=/m true`],
  ];
  await build(linesOf('one'));
  t.deepEqual((await build(linesOf('two'))).executed, ['RUN echo same > /f; echo two > /g']);
});

test('options of a build: only those that Docker counts execute an instruction again', async (t) => {
  const { build } = await openBuilder(t);
  const isExecuted = async (options: Partial<BuildOptions>, ...before: string[]): Promise<boolean> =>
    (await build(['FROM busybox', ...before, 'RUN true'], {}, options)).executed.length > 0;
  const proxy = (value: string): Partial<BuildOptions> => ({ buildArgs: new Map([['HTTP_PROXY', value]]) });
  t.true(await isExecuted({}));
  t.false(await isExecuted({ ...proxy('a'), host: { Memory: 2 ** 30 } }));
  t.true(await isExecuted(proxy('a'), 'ARG HTTP_PROXY'));
  t.true(await isExecuted(proxy('b'), 'ARG HTTP_PROXY'));
  t.true(await isExecuted({ network: 'none' }));
  t.true(await isExecuted({ host: { ShmSize: 2 ** 20 } }));
  t.true(await isExecuted({ host: { ExtraHosts: ['db:127.0.0.2'] } }));
  t.false(await isExecuted({ host: { ExtraHosts: ['db:127.0.0.3'] } }));
});

test('no-cache: later builds get its results, and other projects keep theirs', async (t) => {
  const { build } = await openBuilder(t);
  const project = (name: string): string[] => ['FROM busybox', `RUN ${RANDOM} > /a`, `RUN true ${name}`];
  await build(project('one'));
  const other = await build(project('two'));
  const fresh = await build(project('one'), {}, { noCache: true });
  t.not(fresh.read('a'), other.read('a'));
  t.is((await build(project('one'))).image.id, fresh.image.id);
  t.is((await build(project('two'))).image.id, other.image.id);
});

test('no-cache-filter: executes the stage and those built on it, with empty cache mounts', async (t) => {
  const { build } = await openBuilder(t);
  const lines = [
    ...['FROM busybox AS kept', 'RUN echo kept > /kept', 'FROM busybox AS fresh'],
    'RUN --mount=type=cache,target=/c ls /c > /first; touch /c/a',
    'RUN --mount=type=cache,target=/c ls /c > /second; touch /c/b',
    ...['FROM fresh', 'COPY --from=kept /kept /'],
  ];
  await build(lines);
  const { executed, read } = await build(lines, {}, { noCache: ['fresh'] });
  t.deepEqual(executed, [lines[3], lines[4], lines[6]]);
  t.deepEqual(['first', 'second'].map(read), ['', 'a\n']);
});

test('equal instructions of two stages are executed once', async (t) => {
  const { bench, build } = await openBuilder(t);
  const instruction = `RUN ${RANDOM} > /a`;
  const { read } = await build([
    'FROM busybox AS one',
    instruction,
    'FROM busybox',
    instruction,
    'COPY --from=one /a /b',
  ]);
  t.is(read('b'), read('a'));
  t.is(bench.runner.requests.length, 1);
});

test('a base image with other files executes the instructions; one with other labels does not', async (t) => {
  const { bench, build } = await openBuilder(t);
  const lines = ['FROM base', 'WORKDIR /app'];
  const executedOn = async (content: string, label: string): Promise<number> => {
    await makeImage(bench.store, {
      name: 'base',
      files: [{ name: 'f', content }],
      run: { Labels: { label } },
    });
    const { image, executed } = await build(lines);
    t.deepEqual(image.config.config?.Labels, { label });
    return executed.length;
  };
  t.deepEqual(
    [await executedOn('1', 'a'), await executedOn('1', 'b'), await executedOn('2', 'b')],
    [1, 0, 1],
  );
});

test('bind mount: its source is no pattern, and a writable file keeps its content', async (t) => {
  const { build } = await openBuilder(t);
  const lines = ['FROM busybox', 'RUN --mount=source=[id],target=/m,rw echo more >> /m; cat /m > /seen'];
  for (const content of ['1', '2'])
    t.is((await build(lines, { '[id]': content, i: '' })).read('seen'), `${content}more\n`);
});

test('bind mount: a writable folder may have a colon in its name', async (t) => {
  const { build } = await openBuilder(t);
  const lines = ['FROM busybox', 'RUN --mount=source=a:b,target=/m,rw touch /m/new; ls /m > /seen'];
  t.is((await build(lines, { 'a:b/old': '' })).read('seen'), 'new\nold\n');
});

test('cache mount with a seed: has its owners and modes, and begins again when the seed changes', async (t) => {
  const { build } = await openBuilder(t);
  const seen = async (name: string, round: number): Promise<string | undefined> => {
    const { read } = await build([
      ...['FROM busybox AS seed', `RUN mkdir -m 750 /s; touch /s/${name}; chown -R web /s`, 'FROM busybox'],
      `RUN --mount=type=cache,from=seed,source=/s,target=/c stat -c '%n %u %a' /c /c/* > /seen; touch /c/z${round}`,
    ]);
    return read('seen');
  };
  t.is(await seen('a', 1), '/c 101 750\n/c/a 101 644\n');
  t.is(await seen('a', 2), '/c 101 750\n/c/a 101 644\n/c/z1 0 644\n');
  t.is(await seen('b', 2), '/c 101 750\n/c/b 101 644\n');
});

test('results of an earlier release are listed and pruned', async (t) => {
  const { bench } = await openBuilder(t);
  const old = await makeImage(bench.store, { base: bench.base, files: [{ name: 'f', content: 'old' }] });
  await bench.store.table.change((edit) => edit.put({ ...old, cacheKey: '0'.repeat(64), hidden: true }));
  const removed = await bench.modules.cache.prune({});
  t.deepEqual([removed.length, bench.store.table.get(old.id)], [1, undefined]);
});
