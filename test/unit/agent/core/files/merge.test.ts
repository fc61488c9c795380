import test from 'ava';
import { type Action, actionFor, FOLDER } from '#agent/core/files/folders/merge.ts';

type Case = [
  title: string,
  written: string[],
  wanted: string | undefined,
  current: string | undefined,
  Action,
];

const CASES: Case[] = [
  ['a new file is written', [], 'a', undefined, 'write'],
  ['a changed file is written', ['a'], 'b', 'a', 'write'],
  ['a file that only a task has changed stays', ['a'], 'a', 'task', 'keep'],
  ['a file that only a task has deleted stays away', ['a'], 'a', undefined, 'keep'],
  ['a file that both have changed is a conflict', ['a'], 'b', 'task', 'conflict'],
  ['a file that both have created is a conflict', [], 'a', 'task', 'conflict'],
  ['the same change by both is no conflict', ['a'], 'b', 'b', 'record'],
  ['a conflict ends when the task has deleted its version', ['a'], 'b', undefined, 'write'],
  ['a file that the project has lost is removed', ['a'], undefined, 'a', 'remove'],
  ['a file that the project has lost stays if a task has changed it', ['a'], undefined, 'task', 'record'],
  ['a rollback undoes an interrupted deployment', ['a', 'b'], 'a', 'b', 'write'],
  ['a folder that a task has made is taken as it is', [], FOLDER, FOLDER, 'record'],
  ["a task's file in the place of a folder is a conflict", [], FOLDER, 'task', 'conflict'],
];

const TRACKED = { wasLeft: false, mayDelete: () => true };

for (const [title, written, wanted, current, action] of CASES)
  test(`folders: ${title}`, (t) => {
    const facts = {
      ...TRACKED,
      written: written.map((content) => [content, 0o644] as const),
      wanted: wanted === undefined ? undefined : ([wanted, 0o644] as const),
      current: () => current,
    };
    t.is(actionFor(facts), action);
  });

test('folders: a file that has only become executable is written', (t) => {
  t.is(actionFor({ ...TRACKED, written: [['a', 0o644]], wanted: ['a', 0o755], current: () => 'a' }), 'write');
});
