import test from 'ava';
import { journalLine } from '#deploy/node/log.ts';

test('journal: a line has its priority, the message and the fields, and no time', (t) => {
  const line = { level: 40, time: '2026-01-01T00:00:00Z', node: 'n1', state: 'is down', msg: 'node changed' };
  t.is(journalLine(`${JSON.stringify(line)}\n`), '<4>node changed node=n1 state="is down"\n');
});

test('journal: an error stays in one line, with its stack only if it is a fault of the program', (t) => {
  const err = { type: 'Error', message: 'no\nroom', stack: 'Error: no\nroom\n    at f' };
  const shown = (fields: object): string =>
    journalLine(JSON.stringify({ level: 50, ...fields, msg: 'cannot\nwrite' }));
  t.is(shown({ err, silentMs: 1223.6217 }), '<3>cannot\\nwrite err="no\\nroom" silentMs=1224\n');
  t.is(shown({ err: { ...err, type: 'TypeError' } }), `<3>cannot\\nwrite err=${JSON.stringify(err.stack)}\n`);
});
