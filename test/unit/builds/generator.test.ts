import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { type BuildCase, printCase } from '#test/support/builds/build-case.ts';
import { seedsFrom } from '#test/support/builds/comparison.ts';
import { FEATURES } from '#test/support/builds/features.ts';
import { generateBuild } from '#test/support/builds/generator/generate.ts';
import { KNOWN_DIFFERENCES } from '#test/support/builds/known-differences.ts';
import { inPeerDialect } from '#test/support/builds/peer-dialect.ts';
import { shrink } from '#test/support/builds/shrink.ts';

const builds = seedsFrom(1, 3000).map((seed) => generateBuild(seed));

test('generateBuild: every feature of BuildKit occurs in 3,000 builds', (t) => {
  const texts = builds.map(printCase);
  const missing = FEATURES.filter(([, pattern]) => !texts.some((text) => pattern.test(text)));
  t.deepEqual(missing, []);
});

test('generateBuild: a seed always gives the same build, which is plain JSON', (t) => {
  const again = seedsFrom(1, 50).map((seed) => generateBuild(seed));
  t.deepEqual(JSON.parse(JSON.stringify(again)), builds.slice(0, 50));
});

test('inPeerDialect: --parents becomes --exclude, from the folder before the pivot', (t) => {
  const { dockerfile } = inPeerDialect({ dockerfile: 'COPY --parents \\\n --link a/./**/b /to/\n' });
  t.is(dockerfile, 'COPY --exclude=* --exclude=!**/b \\\n --link /a /to/\n');
});

test('shrink: removes the instructions, flags, options and files that the failure does not need', async (t) => {
  const given: BuildCase = {
    dockerfile: 'FROM busybox\nENV A=1\nCOPY --link --chown=7 dir /\nRUN <<EOF\ntrue\nEOF\n',
    files: { other: '1', dir: { folder: 0o755 }, 'dir/needed': '2', 'dir/more': '3' },
    buildArgs: { A: '1' },
  };
  const fails = ({ dockerfile, files = {} }: BuildCase): Promise<boolean> =>
    Promise.resolve(/^FROM[\s\S]*--chown/.test(dockerfile) && 'dir/needed' in files);
  t.deepEqual(await shrink(given, fails), {
    dockerfile: 'FROM busybox\nCOPY --chown=7 dir /\n',
    files: { dir: { folder: 0o755 }, 'dir/needed': '2' },
  });
});

test('known differences: the manual lists each one that the comparison excuses', (t) => {
  const page = readFileSync(join(import.meta.dirname, '../../../docs/guides/builds.md'), 'utf8');
  for (const name of Object.values(KNOWN_DIFFERENCES).flatMap(Object.keys))
    t.true(page.includes(`\n| ${name}`), name);
});
