import test from 'ava';
import { withContext } from '#deploy/cli/next-commands.ts';
import { departureOf } from '#deploy/cli/progress/departure.ts';
import type { TaskJson } from '#proto/api/docker.ts';

test('--context: suggested commands get it, and data does not', (t) => {
  for (const text of [
    'which "shoal@ stack rollback shop" undoes',
    'Plan\nTo undo:   shoal@ backup restore shop --undo',
    'see "docker@ stack ps shop"',
    '    shoal swarm join host',
    'run "shoal status --context other"',
    '  | run "shoal status"',
    '    + command: shoal status',
    '{\n  "Next": "shoal status"\n}',
  ])
    t.is(withContext(text.replace('@', ''), 'staging'), text.replace('@', ' --context staging'));
});

test('drain: waits for a task that still runs, unless its successor has no node', (t) => {
  const task = (NodeID: string, State: string, Err = '') =>
    ({
      ServiceID: 'web',
      NodeID,
      DesiredState: 'running',
      Status: { State, Err },
      Spec: { ContainerSpec: {} },
    }) as TaskJson;
  const [old, pending] = [task('w1', 'running'), task('', 'pending', 'no suitable node')];
  t.deepEqual(departureOf([old, task('w2', 'starting')], 'w1'), { leaving: [old], unplaced: [] });
  t.deepEqual(departureOf([old, pending], 'w1'), { leaving: [], unplaced: [pending] });
  t.deepEqual(departureOf([task('w1', 'shutdown'), task('w2', 'running')], 'w1').leaving, []);
});
