import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { GENERATORS, searchesOf } from './explore/generators.ts';
import { readFiles } from './run/files.ts';
import { isInNpmTest } from './run/jobs.ts';
import { filesOf, filesWithoutPart } from './run/release-jobs.ts';
import { PARTS } from './run/release-parts.ts';
import { isProse, ReleaseRecord } from './run/release-record.ts';
import { ALLOWED_SKIPS } from './run/skips.ts';

const FILES = readFiles('*.test.ts');

test('release tests: every file of them is in a part of test/run/release-parts.ts', (t) => {
  t.deepEqual(filesWithoutPart(FILES), []);
  const added = { path: 'test/release/added.test.ts', text: '' };
  t.deepEqual(filesWithoutPart([added]), [added.path]);
});

test('release tests: every pattern of a part matches a file', (t) => {
  for (const part of PARTS)
    for (const pattern of part.files ?? [])
      t.not(filesOf({ name: part.name, files: [pattern] }, FILES).length, 0, pattern);
});

test('release tests: every file of npm test runs once', (t) => {
  const paths = PARTS.flatMap((part) => (part.repeats ? [] : filesOf(part, FILES)))
    .filter(isInNpmTest)
    .map(({ path }) => path);
  t.deepEqual(
    paths.sort(),
    FILES.filter(isInNpmTest).map(({ path }) => path),
  );
});

test('generators: each has tests, and every test in test/explore has one', (t) => {
  const searches = searchesOf(GENERATORS, FILES);
  t.is(new Set(searches.map(({ generator }) => generator)).size, GENERATORS.length);
  const taken = searches.flatMap(({ files }) => files);
  for (const file of FILES)
    if (file.path.startsWith('test/explore/')) t.true(taken.includes(file), file.path);
});

test('generators: each title pattern begins like the title of a test', (t) => {
  // The simulations compute their titles.
  for (const generator of GENERATORS.filter(({ name }) => !name.startsWith('sim-')))
    for (const pattern of generator.titles ?? [])
      t.true(
        filesOf(generator, FILES).some(({ text }) => text.includes(pattern.replace('*', ''))),
        pattern,
      );
});

test('release tests: every allowed skip names a test', (t) => {
  for (const title of Object.keys(ALLOWED_SKIPS))
    t.true(
      FILES.some(({ text }) => text.includes(`'${title}'`)),
      title,
    );
});

test('release record: a job that has failed with these files never counts as passed', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-record-'));
  const record = new ReleaseRecord({ code: 'a', prose: 'a' }, folder.path);
  const job = { name: 'routes', readsPages: false };
  const outcomes = (['passed', 'failed', 'passed', 'passed'] as const).map((outcome) => {
    record.add(job, outcome);
    return record.outcomeOf(job);
  });
  t.deepEqual(outcomes, ['passed', 'failed', 'unsteady', 'unsteady']);
});

test('release record: new code opens all jobs, and new prose only those that read pages', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-record-'));
  const at = (code: string, prose: string) => new ReleaseRecord({ code, prose }, folder.path);
  const jobs = [
    { name: 'routes', readsPages: false },
    { name: 'guide', readsPages: true },
  ];
  for (const job of jobs) at('a', 'a').add(job, 'passed');
  const outcomesAt = (code: string, prose: string) => jobs.map((job) => at(code, prose).outcomeOf(job));
  t.deepEqual(outcomesAt('a', 'a'), ['passed', 'passed']);
  t.deepEqual(outcomesAt('a', 'b'), ['passed', 'open']);
  t.deepEqual(outcomesAt('b', 'a'), ['open', 'open']);
  t.deepEqual(['README.md', 'docs/rules.yml', 'test/data/a.md'].filter(isProse), ['README.md']);
});
