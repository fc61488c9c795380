import test from 'ava';
import { findProblems } from '#manager/observe/status/problems/find.ts';
import type { Task } from '#proto/types/objects.ts';
import { FAULT_WORDS, TaskState } from '#proto/types/states.ts';
import { deployed, spec } from '../../deployments/plan/simulated-stack.ts';

test('status: a refused login is named with its remedy, until a task runs', (t) => {
  const sim = deployed(spec('web:1'));
  const problems = () => findProblems({ view: sim.view, nowMs: sim.nowMs });
  for (let failures = 0; failures < 3; failures++) {
    sim.advance(55_000);
    sim.crash('web', `pull access denied${FAULT_WORDS['login-refused']}`, 'login-refused');
  }
  sim.advance(1_000);
  t.like(problems(), [
    {
      kind: 'login-refused',
      summary: 'service shop_web cannot pull its image: docker.io refuses the stored login',
      next: 'docker login docker.io && docker service update --with-registry-auth shop_web',
    },
  ]);
  const held = sim.tasksOf('web').find(({ desired }) => desired === TaskState.Ready) as Task;
  sim.report(held, {
    state: TaskState.Rejected,
    error: `pull access denied${FAULT_WORDS['login-refused']}`,
    fault: 'login-refused',
  });
  sim.advance(1);
  t.like(problems(), [{ kind: 'login-refused' }], 'also while the slot waits for its next task');
  sim.advance(120_000);
  t.false(problems().some(({ kind }) => kind === 'login-refused'));
});
