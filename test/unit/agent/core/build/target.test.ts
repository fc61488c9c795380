// biome-ignore-all lint/suspicious/noTemplateCurlyInString: Dockerfiles have placeholders of their own
import test from 'ava';
import { selectTarget, type TargetOpts } from '#agent/core/build/target.ts';
import { StageArgs } from '#proto/dockerfile/build-args.ts';
import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import { neededStages } from '#proto/dockerfile/needed.ts';

function select(text: string, opts: Partial<TargetOpts> = {}): ReturnType<typeof selectTarget> {
  const platform = { os: 'linux', architecture: 'riscv64' };
  const defaults = { style: 'buildkit', platform, labels: {}, buildArgs: new Map() } as const;
  return selectTarget(readDockerfile(text), { ...defaults, ...opts });
}

function needed(text: string, opts: Partial<TargetOpts> = {}): number[] {
  const { dockerfile, args } = select(text, opts);
  return neededStages(dockerfile, args.meta());
}

test('global arguments: keep their value if declared again, and defaults that are replaced cannot fail', (t) => {
  const text = 'ARG A=1 B=$A\nARG A TARGETARCH C=${NONE:?}\nFROM a AS last';
  const { args } = select(text, {
    buildArgs: new Map(Object.entries({ C: 'c', TARGETOS: 'other', HTTP_PROXY: 'p' })),
  });
  t.like(Object.fromEntries(args.meta()), {
    ...{ A: '1', B: '1', C: 'c', HTTP_PROXY: undefined },
    ...{ TARGETARCH: 'riscv64', TARGETOS: 'other', TARGETSTAGE: 'last' },
  });
  t.is(select('FROM a').args.meta().get('TARGETSTAGE'), 'default');
});

test('classic arguments: ENV always hides them, proxies need no declaration, and unused ones are named', (t) => {
  const buildArgs = new Map(Object.entries({ GIVEN: 'g', HTTP_PROXY: 'p', LOST: 'l' }));
  const { args } = select('ARG GLOBAL=f\nFROM a', { style: 'classic', buildArgs });
  const stage = new StageArgs(args);
  const env = new Map([['OWN', 'env']]);
  stage.declare(
    [{ name: 'GIVEN' }, { name: 'GLOBAL' }, { name: 'OWN', value: 'o' }, { name: 'B', value: '$GIVEN' }],
    env,
  );
  t.deepEqual(Object.fromEntries(stage.environment(env)), {
    HTTP_PROXY: 'p',
    OWN: 'env',
    GIVEN: 'g',
    GLOBAL: 'f',
    B: '',
  });
  t.deepEqual(args.unused(), ['LOST']);
});

test('stages with one name: FROM takes the last one before it, --from and the target the last of all', (t) => {
  const text = 'FROM a AS x\nFROM x AS y\nFROM b AS x\nFROM c\nCOPY --from=X / /';
  t.deepEqual(needed(text), [2, 3]);
  t.deepEqual(needed(text, { target: 'y' }), [0, 1]);
  t.deepEqual(needed(text, { target: 'x' }), [2]);
});

test('stage that a context replaces: keeps its triggers, unless it is the target', (t) => {
  const text = 'FROM a AS x\nRUN false\nONBUILD RUN true\nFROM x AS y';
  const kindsFor = (target: string) =>
    select(text, { target, hasContext: (name) => name === 'x' }).dockerfile.stages[0]?.instructions.map(
      ({ kind }) => kind,
    );
  t.deepEqual(kindsFor('y'), ['onbuild']);
  t.deepEqual(kindsFor('x'), []);
});

test('stage that a context replaces: its base is not needed, and earlier stages may copy from it', (t) => {
  const opts = { hasContext: (name: string) => name === 'x' };
  t.deepEqual(needed('FROM a AS base\nFROM base AS x\nRUN false\nFROM x', opts), [1, 2]);
  t.deepEqual(needed('FROM a AS first\nCOPY --from=x / /\nFROM b AS x', { ...opts, target: 'first' }), [0]);
});

const REFUSED: readonly [text: string, message: RegExp][] = [
  ['ARG A', /^dockerfile contains no stages to build$/],
  ['FROM $NONE\nFROM a AS t', /^base name \(\$NONE\) should not be blank$/],
  ['FROM a:$NONE\nFROM a AS t', /^failed to parse stage name "a:"/],
  ['FROM a AS b\nFROM B AS t', /must be lowercase$/],
  ['FROM --platform=$NONE a AS t', /^empty platform value from expression \$NONE$/],
  ['FROM a AS t\nCOPY --from=$B / /', /^variable expansion is not supported for --from/],
  ['FROM a AS t\nCOPY --from=1 / /', /^invalid stage index 1$/],
  [
    'FROM a AS t\nCOPY --from=b / /\nFROM a AS b',
    /^cannot copy from stage "b", it needs to be defined before current stage "t"$/,
  ],
  [
    'FROM a AS t\nFROM a AS b\nRUN --mount=from=c true\nFROM a AS c\nCOPY --from=b / /',
    /^circular dependency detected on stage: b$/,
  ],
  ['FROM a AS t1', /^target stage "t" could not be found \(did you mean t1\?\)$/],
  ['FROM a AS t\nCOPY a <<EOF\nEOF', /COPY cannot accept a heredoc as a destination$/],
  ['FROM a AS t\nRUN --constructor=a true', /unknown flag: --constructor$/],
  ['FROM a AS t\nONBUILD --link COPY a b', /unknown flag: --link$/],
];

test('invalid names and flags: refused before the build, also in stages that the target does not need', (t) => {
  for (const [text, message] of REFUSED) t.throws(() => select(text, { target: 't' }), { message }, text);
});
