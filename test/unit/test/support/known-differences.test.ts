import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { generateHistory } from '#test/support/compose-oracle/generator/generate.ts';
import { explanationOf, NAMED_BY_REFERENCE } from '#test/support/compose-oracle/known-differences.ts';

/** Whether a difference passes for the new database of a project, which Shoal has planned, moved and rolled back. */
function passes(kind: string, expected: string, found: string | undefined): boolean {
  const actions = new Map([['db', ['move']]]);
  const report = { succeeded: false, text: '', warnings: [], started: ['db'], actions, rolledBack: ['db'] };
  const past = {
    steps: generateHistory(13).steps.slice(0, 1),
    reports: [report],
    earlier: [],
    isTracked: false,
  };
  return (
    explanationOf({ service: 'db', moment: 'up', kind, subject: '', expected, found }, past) !== undefined
  );
}

test('differences from Compose: the reference has each quoted sentence', (t) => {
  const page = readFileSync(
    join(import.meta.dirname, '../../../../docs/reference/compose.md'),
    'utf8',
  ).replace(/\s+/g, ' ');
  t.deepEqual(
    Object.keys(NAMED_BY_REFERENCE).filter((words) => !page.includes(words)),
    [],
  );
});

test('differences from Compose: a volume may have more messages, but may lose no data', (t) => {
  t.true(passes('messages', '2;', '1;2;'));
  t.false(passes('messages', '1;2; & 1;2;', '1;2; & 2;'));
  for (const kind of ['messages', 'rows', 'file'])
    for (const found of ['2;', '', undefined]) t.false(passes(kind, '1;2;', found), kind);
});

test('differences from Compose: a rollback may not restart a new database', (t) => {
  t.false(passes('count', '1', '2'));
});
