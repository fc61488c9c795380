import test from 'ava';
import { type LintOpts, lint } from '#proto/dockerfile/lint/lint.ts';
import { ruleUrl } from '#proto/dockerfile/lint/rules.ts';

const UNKNOWN_IMAGES: LintOpts = { envOf: () => undefined };

/** Returns the warnings as `LINE RULE: MESSAGE`. */
function found(text: string, opts: LintOpts = UNKNOWN_IMAGES): string[] {
  return lint(text, opts).warnings.map(({ rule, message, start }) => `${start} ${rule}: ${message}`);
}

test('a Dockerfile that follows all rules: no warnings', (t) => {
  const text = [
    '# syntax=docker/dockerfile:1',
    'ARG VERSION=1',
    'FROM --platform=$BUILDPLATFORM example/a:$VERSION AS build',
    'ARG TARGETARCH',
    'WORKDIR /src',
    'WORKDIR sub',
    'RUN make \\',
    '  # a comment',
    '  all $UNKNOWN',
    'FROM scratch',
    'ENV A=1 PUBLIC_KEY=x',
    'COPY --from=build /src/$A /',
    'EXPOSE 80/tcp 443',
    'CMD ["/a"]',
    '',
  ].join('\n');
  t.deepEqual(found(text), []);
});

const CASES: readonly (readonly [title: string, lines: readonly string[], warnings: readonly string[]])[] = [
  [
    'casing',
    ['FROM a as Base', 'run x', 'RUN y'],
    [
      "1 FromAsCasing: 'as' and 'FROM' keywords' casing do not match",
      "1 StageNameCasing: Stage name 'Base' should be lowercase",
      "2 ConsistentInstructionCasing: Command 'run' should match the case of the command majority (uppercase)",
    ],
  ],
  [
    'names of stages',
    ['FROM a AS x', 'FROM b AS x', 'FROM c AS context'],
    [
      '2 DuplicateStageName: Duplicate stage name "x", stage names should be unique',
      '3 ReservedStageName: Stage name should not use the same name as reserved stage "context"',
    ],
  ],
  [
    'empty continuation line',
    ['FROM a', 'COPY a \\', '', '  b'],
    ['4 NoEmptyContinuation: Empty continuation line'],
  ],
  ['blank line in a heredoc', ['FROM a', 'RUN <<EOF', 'echo a', '', 'echo b', 'EOF'], []],
  [
    'shell form of CMD',
    ['FROM a AS one', 'CMD run', 'FROM a', 'SHELL ["/bin/bash", "-c"]', 'ENTRYPOINT run'],
    [
      '2 JSONArgsRecommended: JSON arguments recommended for CMD to prevent unintended behavior related to OS signals',
    ],
  ],
  [
    'repeated CMD',
    ['FROM a', 'CMD ["a"]', 'CMD ["b"]'],
    [
      '2 MultipleInstructionsDisallowed: Multiple CMD instructions should not be used in the same stage because only the last one will be used',
    ],
  ],
  [
    'old forms',
    ['FROM a', 'MAINTAINER me', 'ENV A b'],
    [
      '2 MaintainerDeprecated: Maintainer instruction is deprecated in favor of using label',
      '3 LegacyKeyValueFormat: "ENV key=value" should be used instead of legacy "ENV key value" format',
    ],
  ],
  [
    'secrets',
    ['FROM a', 'ARG API_TOKEN', 'ENV MONKEY=1'],
    ['2 SecretsUsedInArgOrEnv: Do not use ARG or ENV instructions for sensitive data (ARG "API_TOKEN")'],
  ],
  [
    'ports',
    ['FROM a', 'EXPOSE 80/TCP', 'EXPOSE 127.0.0.1:80:80'],
    [
      "2 ExposeProtoCasing: Defined protocol '80/TCP' in EXPOSE instruction should be lowercase",
      "3 ExposeInvalidFormat: EXPOSE instruction should not define an IP address or host-port mapping, found '127.0.0.1:80:80'",
    ],
  ],
  [
    'arguments in FROM',
    ['ARG VERSION', 'ARG TAG', 'FROM a:$TAG', 'FROM a:$VERSIO', `FROM a:\${OTHER:-1}`],
    [
      '3 InvalidDefaultArgInFrom: Default value for ARG a:$TAG results in empty or invalid base image name',
      "4 UndefinedArgInFrom: FROM argument 'VERSIO' is not declared (did you mean VERSION?)",
    ],
  ],
  [
    'platforms in FROM',
    [
      'FROM --platform=$TARGETPLATFORM a',
      'FROM --platform=linux/arm64 a',
      'FROM --platform=linux/arm64 a AS a-arm64',
    ],
    [
      '1 RedundantTargetPlatform: Setting platform to predefined $TARGETPLATFORM in FROM is redundant as this is the default behavior',
      '2 FromPlatformFlagConstDisallowed: FROM --platform flag should not use constant value "linux/arm64"',
    ],
  ],
  [
    'relative WORKDIR',
    ['FROM a AS base', 'WORKDIR app', 'FROM base', 'WORKDIR more'],
    ['2 WorkdirRelativePath: Relative workdir "app" can have unexpected results if the base image changes'],
  ],
];

for (const [title, lines, warnings] of CASES)
  test(`${title}: ${warnings.length === 0 ? 'no warning' : 'reported with lines'}`, (t) => {
    t.deepEqual(found(lines.join('\n')), warnings);
  });

test('undefined variables: reported where the variables of the base image are known', (t) => {
  const envOf = (name: string): string[] | undefined => (name === 'known' ? ['HOME_DIR'] : undefined);
  const text = [
    'FROM known AS a',
    'COPY $HOME_DIR $PAHT /',
    'FROM a',
    'USER $NOBODY',
    'FROM other',
    'USER $X',
  ];
  t.deepEqual(found(text.join('\n'), { envOf }), [
    "2 UndefinedVar: Usage of undefined variable '$PAHT' (did you mean $PATH?)",
    "4 UndefinedVar: Usage of undefined variable '$NOBODY'",
  ]);
});

test('undefined variables: only a use with a default is not reported', (t) => {
  const labels = `LABEL a=\${A:-1}\${A+1}$ALSO_A b=\${B}\${B-1} c=$C-\${C:-1} d=\${D#1}`;
  t.deepEqual(
    found(`FROM scratch\nARG ALSO_A\n${labels}`),
    ['B', 'C', 'D'].map((name) => `3 UndefinedVar: Usage of undefined variable '$${name}'`),
  );
});

test('check line: skips rules, adds experimental ones and makes warnings errors', (t) => {
  const body = ['# no description', 'FROM a AS base', 'MAINTAINER me', 'CMD run'].join('\n');
  const rules = (line: string, check?: string): string[] =>
    lint(`${line}\n${body}`, { ...UNKNOWN_IMAGES, check }).warnings.map(({ rule }) => rule);
  t.deepEqual(rules('# check=skip=MaintainerDeprecated'), ['JSONArgsRecommended']);
  t.deepEqual(rules('# check=skip=all'), []);
  t.deepEqual(rules('# check=skip=all', 'skip=JSONArgsRecommended'), ['MaintainerDeprecated']);
  t.true(rules('#', 'experimental=all').includes('InvalidDefinitionDescription'));
  t.true(lint(`# check=error=true\n${body}`, UNKNOWN_IMAGES).isStrict);
});

test('pages of the documentation: the name of the rule in lower case with hyphens', (t) => {
  t.regex(ruleUrl('JSONArgsRecommended'), /\/rule\/json-args-recommended\/$/);
  t.regex(ruleUrl('SecretsUsedInArgOrEnv'), /\/rule\/secrets-used-in-arg-or-env\/$/);
});

test('triggers of the base set the working directory and variables of a stage', (t) => {
  const opts = { envOf: () => [], triggersOf: () => ['WORKDIR /a', 'ARG A'] };
  const text = 'FROM x AS base\nWORKDIR b\nONBUILD ARG B\nFROM base\nUSER $A$B\n';
  t.deepEqual(found(text, opts), []);
  t.deepEqual(found(text.replace('$A', ''), { ...opts, hasContext: (name) => name === 'base' }), []);
});

test('stage that the build does not need: only the rules about syntax apply', (t) => {
  const text = 'FROM x\nCMD a\nMAINTAINER a\nFROM y\n';
  t.deepEqual(
    lint(text, { ...UNKNOWN_IMAGES, needed: [1] }).warnings.map(({ rule }) => rule),
    ['MaintainerDeprecated'],
  );
});

test('a stage that a build context replaces: is not checked, and later stages inherit from the context', (t) => {
  const text = [
    'FROM scratch AS base',
    'ENV OF_STAGE=$UNDEFINED',
    'ONBUILD CMD echo',
    'WORKDIR /src',
    'FROM base',
    'LABEL a=$OF_CONTEXT b=$OF_STAGE',
    'WORKDIR sub',
  ].join('\n');
  t.deepEqual(found(text, { envOf: () => ['OF_CONTEXT'], hasContext: (name) => name === 'base' }), [
    "6 UndefinedVar: Usage of undefined variable '$OF_STAGE'",
    '7 WorkdirRelativePath: Relative workdir "sub" can have unexpected results if the base image changes',
  ]);
});
