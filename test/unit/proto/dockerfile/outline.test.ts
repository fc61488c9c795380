import test from 'ava';
import { outlineOf, targetsOf } from '#proto/dockerfile/outline.ts';

const TEXT = [
  '# VERSION of the base image',
  'ARG VERSION=1',
  '# build compiles the program',
  'FROM example/a:$VERSION AS build',
  '# DEBUG adds symbols',
  'ARG DEBUG=no',
  'RUN --mount=type=secret,id=token,required=true --mount=type=cache,target=/cache make',
  'FROM scratch',
  'ARG OTHER',
  'RUN --mount=type=ssh x',
].join('\n');

test('targets: all stages with their descriptions; the last one is the default', (t) => {
  const [build, last, ...rest] = targetsOf(TEXT);
  t.like(build, { name: 'build', isDefault: false, description: 'compiles the program', line: 4 });
  t.like(last, { name: '', isDefault: true, base: 'scratch' });
  t.deepEqual(rest, []);
});

test('outline: what the given stages take from the client', (t) => {
  const outline = outlineOf(TEXT, [0], new Map([['DEBUG', 'yes']]));
  t.deepEqual(outline, {
    name: 'build',
    description: 'compiles the program',
    args: [
      { name: 'VERSION', description: 'of the base image', value: '1', line: 2 },
      { name: 'DEBUG', description: 'adds symbols', value: 'yes', line: 6 },
    ],
    secrets: [{ id: 'token', required: true, line: 7 }],
    ssh: [],
    caches: [{ id: '/cache', required: false, line: 7 }],
  });
});
