import test from 'ava';
import { shownUpdateOf } from '#manager/orchestrator/updates/shown-status.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { DeployedStack, JOB, ONCE } from './deployed-stack.ts';

const BACKUP = 'service-shop_backup' as ServiceId;
const HOUR_MS = 3_600_000;

function stateOf({ sim }: DeployedStack): string | undefined {
  return shownUpdateOf(sim.view, sim.get(BACKUP))?.state;
}

for (const mode of [JOB.mode, { kind: 'global-job' } as const]) {
  const scheduled = { ...ONCE, mode, labels: { 'shoal.schedule': '@hourly' } };

  test(`shown status: clients do not wait for a scheduled ${mode.kind} before, during or after its runs`, (t) => {
    const stack = new DeployedStack();
    for (const image of ['backup:1', 'backup:1', 'backup:bad', 'backup:bad', 'backup:slow', 'backup:2']) {
      stack.write('backup', image, scheduled);
      t.is(stateOf(stack), 'completed', `when ${image} is written`);
      stack.sim.advance(HOUR_MS);
      t.is(stateOf(stack), 'completed', `an hour after ${image} was written`);
    }
    t.deepEqual(stack.started, ['backup:1', 'backup:bad', 'backup:slow']);
  });

  test(`shown status: clients wait for a forced run of a scheduled ${mode.kind} until the next update`, (t) => {
    for (const [image, state] of [
      ['backup:1', undefined],
      ['backup:slow', undefined],
      ['backup:bad', 'paused'],
    ] as const) {
      const stack = new DeployedStack();
      stack.write('backup', image, scheduled);
      stack.sim.settle();
      stack.sim.template(BACKUP, { forceUpdate: 1 });
      t.is(stateOf(stack), undefined);
      stack.sim.advance(1_000);
      t.is(stateOf(stack), state);
      stack.write('backup', image);
      t.is(stateOf(stack), 'completed');
    }
  });

  test(`shown status: the wait for a ${mode.kind} ends when its restart policy gives up, and not before`, (t) => {
    const stack = new DeployedStack();
    stack.write('backup', 'backup:bad', { mode });
    stack.sim.advance(60_000);
    t.is(stateOf(stack), undefined);
    stack.write('backup', 'backup:bad', { ...ONCE, mode });
    stack.sim.advance(60_000);
    t.is(stateOf(stack), 'paused');
    stack.write('backup', 'backup:slow');
    t.is(stateOf(stack), undefined);
  });
}
