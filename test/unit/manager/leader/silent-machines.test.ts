import test, { type ExecutionContext } from 'ava';
import { SilentMachines } from '#manager/leader/silent-machines.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { NodeState } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';
import { nodeRow } from './rows.ts';

const NODE = 'a' as NodeId;

/** Watches one node, which is ready, until the test ends. */
async function watch(t: ExecutionContext, answers: () => boolean) {
  const opened = await openTestStoreWith([{ kind: 'putNode', node: nodeRow(NODE) }]);
  const { store, clock } = opened;
  const asked: string[] = [];
  const machines = new SilentMachines({
    store,
    clock,
    answers: async (address) => {
      asked.push(address);
      return answers();
    },
  });
  let changes = 0;
  machines.subscribe(() => changes++);
  const term = new AbortController();
  const ended = machines.run(term.signal);
  t.teardown(async () => {
    term.abort(new Error('the test has ended'));
    await ended;
    await opened[Symbol.asyncDispose]();
  });
  const becomes = async (state: NodeState): Promise<void> => {
    const status = { state, sinceMs: clock.wallMs() };
    await store.update({ changes: [{ kind: 'setNodeStatus', nodeId: NODE, status }] });
    await settlePromises();
  };
  return { machines, asked, becomes, clock, changes: () => changes };
}

test('silent machine: found when its node goes down, forgotten when the node returns', async (t) => {
  const { machines, asked, becomes, changes } = await watch(t, () => false);
  t.deepEqual(asked, []);
  await becomes('down');
  t.deepEqual([...machines.observations().silentMachines], [NODE]);
  t.deepEqual([asked.length, changes()], [1, 1]);
  await becomes('ready');
  t.is(machines.observations().silentMachines.size, 0);
});

test('machine that answers: asked again, because it may be shutting down', async (t) => {
  let answers = true;
  const { machines, becomes, clock } = await watch(t, () => answers);
  await becomes('down');
  await clock.advance(10_000);
  t.is(machines.observations().silentMachines.size, 0);
  answers = false;
  await clock.advance(10_000);
  t.deepEqual([...machines.observations().silentMachines], [NODE]);
});

test('machine that answers: not asked once ending tasks no longer wait for it', async (t) => {
  const { asked, becomes, clock } = await watch(t, () => true);
  await becomes('down');
  await clock.advance(LIMITS.restartMsMax);
  const { length } = asked;
  await clock.advance(LIMITS.restartMsMax);
  t.is(asked.length, length);
});
