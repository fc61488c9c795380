// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Dockerfiles have placeholders of their own
import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import test from 'ava';
import { ShoalError } from '#proto/base/errors.ts';
import { buildOf, contextOf, fileIn, Lines, leftovers, openBench } from './support.ts';

const FAILURES: readonly [what: string, dockerfile: string, message: string | RegExp][] = [
  [
    'an unknown instruction',
    'FROM busybox\n\nFETCH x\n',
    'dockerfile parse error on line 3: unknown instruction: FETCH',
  ],
  [
    'an unknown flag',
    'FROM busybox\nCOPY --unknown=1 a b\n',
    'dockerfile parse error on line 2: unknown flag: --unknown',
  ],
  [
    'a flag that only BuildKit supports',
    'FROM busybox\nRUN --device=vendor.com/device=all true\n',
    /on line 2: the --device option is not supported/,
  ],
  ['a bad stage name', 'FROM busybox AS 1a\n', /line 1: invalid name for build stage: "1a"/],
  ['no stage', 'RUN true\n', 'no build stage in current context'],
  ['only comments', '# nothing\n', 'failed to parse Dockerfile: file with no instructions'],
  ['an empty file', '', 'the Dockerfile (Dockerfile) cannot be empty'],
  [
    'a missing source file',
    'FROM busybox\nCOPY nofile /\n',
    'COPY failed: file not found in build context or excluded by .dockerignore: stat nofile: file does not exist',
  ],
  [
    'a source outside the build context',
    'FROM busybox\nADD ../x /\n',
    'ADD failed: forbidden path outside the build context: ../x ()',
  ],
  [
    'a pattern that matches nothing',
    'FROM busybox\nCOPY *.none /\n',
    'COPY failed: no source files were specified',
  ],
  [
    'several sources for a file as destination',
    'FROM busybox\nCOPY a b /c\n',
    'When using COPY with more than one source file, the destination must be a directory and end with a /',
  ],
  [
    'an unknown user',
    'FROM busybox\nCOPY --chown=nobody a /\n',
    "unable to convert uid/gid chown string to host mapping: can't find uid for user nobody: no such user: nobody",
  ],
  ['a bad mode', 'FROM busybox\nCOPY --chmod=rwx a /\n', /^invalid chmod parameter: 'rwx'/],
  [
    'a stage that has not been built yet',
    'FROM busybox\nCOPY --from=3 a /\n',
    'invalid from flag value 3: index out of bounds',
  ],
  [
    'a stage that copies from itself',
    'FROM busybox\nCOPY --from=0 a /\n',
    'invalid from flag value 0: refers to current build stage',
  ],
  ['a blank base', 'FROM $NONE\n', 'base name ($NONE) should not be blank'],
  ['a bad signal', 'FROM busybox\nSTOPSIGNAL SIGWHAT\n', 'invalid signal: SIGWHAT'],
  ['a bad port', 'FROM busybox\nEXPOSE 99999\n', 'invalid containerPort: 99999'],
  ['a bad substitution', 'FROM busybox\nENV A=${}\n', /bad substitution/],
  [
    'an invalid version of a Git repository, which is refused before git runs',
    'FROM busybox\nADD git@x.example:y.git#--a /\n',
    'invalid Git reference "--a"',
  ],
  ['two stages of one name', 'FROM busybox AS a\nFROM busybox AS a\n', 'a stage name already used'],
  ['nothing at all in the image', 'FROM scratch\n', 'No image was generated. Is your Dockerfile empty?'],
  ['a file where a folder is wanted', 'FROM busybox\nCOPY a /etc/passwd/\n', /^cannot copy to non-directory/],
];

for (const [what, dockerfile, message] of FAILURES) {
  test(`build failure: ${what}`, async (t) => {
    const bench = await openBench(t);
    const error = await t.throwsAsync(buildOf(bench, contextOf(dockerfile, { a: 'a', b: 'b' })), {
      instanceOf: ShoalError,
      message,
    });
    t.not((error as ShoalError | undefined)?.code, 'INTERNAL');
    t.deepEqual(leftovers(bench), []);
  });
}

test('build failure: a server that breaks the connection is named', async (t) => {
  const bench = await openBench(t);
  const server = createServer((socket) => void socket.resetAndDestroy()).listen(0, '127.0.0.1');
  t.teardown(() => server.close());
  await once(server, 'listening');
  const host = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const reason = `read tcp ${host}: read: connection reset by peer`;
  for (const [dockerfile, message] of [
    [`FROM busybox\nADD http://${host}/y /\n`, `ADD failed: Get "http://${host}/y": ${reason}`],
    [`FROM ${host}/none\n`, `Get "http://${host}/v2/": ${reason}`],
  ] as const)
    await t.throwsAsync(buildOf(bench, contextOf(dockerfile)), { message });
  t.deepEqual(leftovers(bench), []);
});

test('build: cancelled when the client disconnects, without leftovers', async (t) => {
  const bench = await openBench(t);
  const leaving = new AbortController();
  const out = new Lines();
  out.text = (text) => {
    out.said += text;
    if (text === 'started\n') leaving.abort(new ShoalError('CANCELLED', 'gone'));
    return Promise.resolve();
  };
  const context = contextOf('FROM busybox\nRUN echo started; sleep 1000\n');
  await t.throwsAsync(buildOf(bench, context, { tags: ['app'] }, { out, signal: leaving.signal }), {
    message: 'gone',
  });
  t.deepEqual(leftovers(bench), []);
  t.throws(() => bench.store.resolve('app'));
});

test('prune: images that a running build uses are kept', async (t) => {
  const bench = await openBench(t);
  const { pruneImages } = await import('#agent/core/image/prune.ts');
  const { run } = bench.runner;
  bench.runner.run = async (request) => {
    await pruneImages(bench.store, new Map());
    return await run.call(bench.runner, request);
  };
  const { image } = await buildOf(
    bench,
    contextOf('FROM busybox\nRUN echo 1 > /1\nRUN echo 2 > /2\nRUN echo 3 > /3\n'),
  );
  t.is(fileIn(bench, image, '1'), '1\n');
  t.is(fileIn(bench, image, '3'), '3\n');
});

test('build: the error of an instruction that is killed for memory names its limit and a remedy', async (t) => {
  const bench = await openBench(t);
  const outOfMemory = { limitBytes: 400_000_000, swapBytes: 1e9, isRequested: false };
  bench.runner.run = () => Promise.resolve({ exitCode: 137, outOfMemory });
  await t.throwsAsync(buildOf(bench, contextOf('FROM busybox\nRUN make\n')), {
    message:
      /code: 137: out of memory: the step could use at most 400MB and 1GB of swap, .* can spare .* Run fewer jobs/,
  });
});
