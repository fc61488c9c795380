import test from 'ava';
import { solve } from '#agent/core/build/builder.ts';
import { InstructionResults } from '#agent/core/build/instruction-results.ts';
import type { StoredImage } from '#agent/core/image/image-table.ts';
import { listImages } from '#agent/core/image/list.ts';
import { runtimeFailure } from '#agent/core/linux/processes/runtime-failure.ts';
import { Events, solved, sourcesOf } from './solving.ts';
import { DEFAULTS, fileIn, leftovers, openBench } from './support.ts';

test('solve: runs only needed stages, and writes the history of BuildKit', async (t) => {
  const bench = await openBench(t);
  const text = `FROM busybox AS unused
RUN false
FROM busybox
ARG WHO=world
ENV A=1
WORKDIR /app
COPY src/ src/
RUN echo "hello $WHO" > greeting
CMD ["cat", "greeting"]
`;
  const sources = sourcesOf(t, { 'src/one': '1' });
  const { image, report } = await solved(bench, text, sources);
  t.is(fileIn(bench, image as StoredImage, 'app/greeting'), 'hello world\n');
  t.is(fileIn(bench, image as StoredImage, 'app/src/one'), '1');
  t.deepEqual(
    image?.config.history?.slice(1).map(({ created_by, empty_layer = false }) => [created_by, empty_layer]),
    [
      ['ARG WHO=world', true],
      ['ENV A=1', true],
      ['WORKDIR /app', false],
      ['COPY src/ src/ # buildkit', false],
      ['RUN |1 WHO=world /bin/sh -c echo "hello $WHO" > greeting # buildkit', false],
      ['CMD ["cat" "greeting"]', true],
    ],
  );
  t.is(report.lines[0], 'planned 4');
  t.false(report.lines.some((line) => line.includes('cached')));

  const listed = (all: boolean): string[] =>
    listImages(bench.store, new Map(), all).map((each) => each.image.id);
  t.deepEqual(listed(true).sort(), [bench.base.id, image?.id as string].sort(), 'steps are only build cache');

  const again = await solved(bench, text, sources);
  t.is(again.image?.id, image?.id);
  t.deepEqual(
    again.report.lines.filter((line) => line.startsWith('cached')).map((line) => line.split(' ')[1]),
    ['WORKDIR', 'COPY', 'RUN'],
  );
  t.deepEqual(leftovers(bench), []);
});

test('solve: independent stages run at the same time, and a failure ends the others', async (t) => {
  const bench = await openBench(t);
  const meets = `FROM busybox AS one
RUN echo one; while ! test -e /nothing; do sleep 0.1; done
FROM busybox AS two
RUN echo two; exit 3
FROM scratch
COPY --from=one / /one
COPY --from=two / /two
`;
  const report = new Events();
  const { signal } = new AbortController();
  using results = new InstructionResults(bench.modules.cache);
  const request = { text: meets, options: DEFAULTS, sources: sourcesOf(t), report, signal, results };
  const error = await t.throwsAsync(solve(request, bench.modules));
  t.is(error?.message, 'process "/bin/sh -c echo two; exit 3" did not complete successfully: exit code: 3');
  t.deepEqual(leftovers(bench), []);
});

test('solve: a scratch image with a configuration alone is valid, and so is one with nothing', async (t) => {
  const bench = await openBench(t);
  const { image } = await solved(bench, 'FROM scratch\nCMD ["/x"]', sourcesOf(t));
  t.deepEqual(image?.config.config?.Cmd, ['/x']);
  t.deepEqual((await solved(bench, 'FROM scratch', sourcesOf(t))).image?.config.rootfs.diff_ids, []);
});

test('RUN --mount: cache, bind, tmpfs and secret mounts are there for one instruction and leave no content', async (t) => {
  const bench = await openBench(t);
  const text = `FROM busybox AS tools
RUN echo tool > /tool
FROM busybox
RUN --mount=type=cache,target=/cache echo 1 >> /cache/count
RUN --mount=type=cache,target=/cache,readonly cat /cache/count > /counted
RUN --mount=target=/src --mount=from=tools,source=/tool,target=/tool cat /src/one /tool > /joined
RUN --mount=target=/src,rw echo changed > /src/one && cat /src/one > /changed
RUN --mount=type=secret,id=key --mount=type=secret,id=key,env=KEY test "$KEY" = "$(cat /run/secrets/key)"
RUN --mount=type=secret,id=other test ! -e /run/secrets/other
RUN --mount=type=tmpfs,target=/scratch echo x > /scratch/x
`;
  const secret = (id: string): Promise<Uint8Array | undefined> =>
    Promise.resolve(id === 'key' ? Buffer.from('planted') : undefined);
  const sources = { ...sourcesOf(t, { one: 'one\n' }), secret };
  const { image } = await solved(bench, text, sources);
  const read = (path: string): string | undefined => fileIn(bench, image as StoredImage, path);
  t.is(read('counted'), '1\n');
  t.is(read('joined'), 'one\ntool\n');
  t.is(read('changed'), 'changed\n');
  for (const path of ['cache/count', 'run/secrets/key', 'scratch/x', 'src/one']) t.falsy(read(path), path);
  t.false(JSON.stringify(image?.config).includes('planted'));
  t.deepEqual(leftovers(bench), []);

  const needsSecret = 'FROM busybox\nRUN --mount=type=secret,id=other,required true';
  await t.throwsAsync(solved(bench, needsSecret, sources), { message: 'secret other: not found' });
});

test('COPY: --parents keeps folders, --exclude leaves files out, and --chmod takes words', async (t) => {
  const bench = await openBench(t);
  const text = `FROM busybox
COPY --parents a/b/one x/./y/two /all/
COPY --link --exclude=**/*.log --exclude=y --chmod=u=rwX,go= a x /some/
RUN stat -c '%a %n' /some/b/one /some/b > /modes
`;
  const files = { 'a/b/one': '1', 'a/b/1.log': '', 'x/y/two': '2', 'x/three': '3' };
  const { image } = await solved(bench, text, sourcesOf(t, files));
  const read = (path: string): string | undefined => fileIn(bench, image as StoredImage, path);
  t.deepEqual(['all/a/b/one', 'all/y/two', 'some/three'].map(read), ['1', '2', '3']);
  t.is(read('modes'), '600 /some/b/one\n700 /some/b\n');
  for (const path of ['all/a/b/1.log', 'some/b/1.log', 'some/y/two']) t.is(read(path), undefined, path);
});

test('automatic collection: empties the cache after builds, and leaves running ones what they use', async (t) => {
  const bench = await openBench(t, { cacheRules: [{ all: true }] });
  const texts = [1, 2, 3].map(
    (number) => `FROM busybox\nRUN echo ${number} > /a\nRUN cat /a > /b\nENV A=1\n`,
  );
  const built = await Promise.all(texts.map((text) => solved(bench, text, sourcesOf(t))));
  t.deepEqual(
    built.map(({ image }) => fileIn(bench, image as StoredImage, 'b')),
    ['1\n', '2\n', '3\n'],
  );
  await bench.modules.cache[Symbol.asyncDispose]();
  t.deepEqual(await bench.modules.cache.records(), []);
});

test('solve: the error says why the node could not start an instruction', async (t) => {
  const bench = await openBench(t);
  bench.runner.run = () => Promise.reject(runtimeFailure('create', 'cannot create the cgroup', 'sh'));
  await t.throwsAsync(solved(bench, 'FROM busybox\nRUN true', sourcesOf(t)), {
    message: /exit code: 1: unable to start container process: cannot create the cgroup$/,
  });
});
