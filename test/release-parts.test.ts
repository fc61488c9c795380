import { mkdtempDisposableSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { readFiles } from './run/files.ts';
import { filesWithoutPart, jobsOfPart, PARTS } from './run/release-parts.ts';
import { ReleaseRecord } from './run/release-record.ts';

const FILES = readFiles('*.test.ts');

test('release tests: every file of them is in a part of test/run/release-parts.ts', (t) => {
  t.deepEqual(filesWithoutPart(FILES), []);
  const added = { path: 'test/release/added.test.ts', text: '' };
  t.deepEqual(filesWithoutPart([added]), [added.path]);
});

test('release tests: every pattern of a part matches a file', (t) => {
  for (const part of PARTS)
    for (const pattern of part.files)
      t.not(jobsOfPart({ ...part, files: [pattern] }, FILES).length, 0, pattern);
});

test("release record: a later run finds each job's last outcome, but only at the same commit", (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-record-'));
  const first = new ReleaseRecord('one', folder.path);
  first.add('routes', 'a', 'passed');
  first.add('routes', 'b', 'passed');
  first.add('routes', 'b', 'failed');
  const outcomesAt = (state: string) =>
    ['a', 'b', 'c'].map((job) => new ReleaseRecord(state, folder.path).outcomeOf('routes', job));
  t.deepEqual(outcomesAt('one'), ['passed', 'failed', undefined]);
  t.deepEqual(outcomesAt('two'), [undefined, undefined, undefined]);
});
