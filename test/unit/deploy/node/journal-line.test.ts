import test from 'ava';
import { journalLine } from '#deploy/node/log.ts';

test('journal: a line has its priority, the message and the fields, and no time', (t) => {
  const line = { level: 40, time: '2026-01-01T00:00:00Z', node: 'n1', state: 'is down', msg: 'node changed' };
  t.is(journalLine(`${JSON.stringify(line)}\n`), '<4>node changed node=n1 state="is down"\n');
});

test('journal: an error stays in one line', (t) => {
  const err = { message: 'no\nroom', stack: 'Error: no\nroom\n    at f' };
  const shown = journalLine(JSON.stringify({ level: 50, err, msg: 'cannot\nwrite' }));
  t.is(shown, `<3>cannot\\nwrite err=${JSON.stringify(err)}\n`);
});
