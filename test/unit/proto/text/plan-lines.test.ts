import test from 'ava';
import type { TaskPlan } from '#proto/api/plans.ts';
import { taskLines } from '#proto/text/plans/plan-lines.ts';

test('plan lines: tasks with the same reason share a line, unless it names different nodes', (t) => {
  const waiting = [1, 2, 3, 4, 5].map(
    (slot): TaskPlan => ({ Name: `w.${slot}`, Action: 'create', Reason: 'full' }),
  );
  const lost = ['a', 'b'].map(
    (From): TaskPlan => ({ Name: `x.${From}`, Action: 'remove', From, Reason: 'down' }),
  );
  t.deepEqual(taskLines([{ Name: 'w.0', Action: 'create', To: 'a' }, ...waiting, ...lost]), [
    '  w.0: create on a',
    '  w.1, w.2, w.3 and 2 more: create, finds no node: full',
    '  x.a: lost with a: down',
    '  x.b: lost with b: down',
  ]);
});
