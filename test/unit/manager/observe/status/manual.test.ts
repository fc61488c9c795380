import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { troubleshootingLink } from '#proto/text/troubleshooting.ts';
import { PROBLEM_KINDS } from '#proto/types/problem.ts';

const read = (path: string): string =>
  readFileSync(join(import.meta.dirname, '../../../../..', path), 'utf8');

test('status: every kind of problem links to one section of the troubleshooting guide', (t) => {
  for (const kind of PROBLEM_KINDS) {
    const [path = '', anchor] = troubleshootingLink(kind).split('#');
    t.is(read(path).match(new RegExp(`<a id="${anchor}"></a>.*\n+### `, 'g'))?.length, 1, kind);
  }
});

test('status: the manual lists exactly the kinds of problems that exist', (t) => {
  const listed = read('docs/guides/status.md').match(/(?<=^\| `)[a-z-]+/gm) ?? [];
  t.deepEqual(listed.toSorted(), PROBLEM_KINDS.toSorted());
});
