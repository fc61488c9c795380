import test from 'ava';
import { reconcile } from '#manager/leader/reconcile.ts';
import { UsageCounters } from '#manager/leader/usage-counters.ts';
import type { Controller, ReconcileContext } from '#manager/orchestrator/controller.ts';
import { indivisible, joinPlans } from '#manager/orchestrator/plans.ts';
import type { Change } from '#manager/store/changes.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';

const WEB = 'web' as ServiceId;
const SPEC = { name: 'web', task: { container: { image: 'web:1' } }, mode: { kind: 'global' } } as const;
const CONTEXT: ReconcileContext = {
  nowMs: 0,
  scope: {
    services: new Set([WEB, 'db' as ServiceId]),
    nodes: new Set(),
    volumes: new Set(),
    stacks: new Set(),
  },
  usage: new UsageCounters(() => undefined),
};
const LIMITS = { changesMax: 1_000, tasksMax: 1_000 };
const failTest = (name: string, error: unknown): void => {
  throw new Error(`${name} failed`, { cause: error });
};

function controller(plan: Controller['plan']): Controller {
  return { name: 'one', plan };
}

const createTask: Change = { kind: 'createTask', serviceId: WEB, slot: 1, desired: TaskState.Running };

test('reconcile: when a controller plans a change, the later ones see it and all run once more', async (t) => {
  const { store } = await openTestStoreWith([{ kind: 'putService', service: { id: WEB, spec: SPEC } }]);
  const seen: number[] = [];
  const maker = controller((view) => ({ changes: view.tasks.size === 0 ? [createTask] : [] }));
  const watcher = controller((view) => {
    seen.push(view.tasks.size);
    return { changes: [] };
  });
  const opts = { controllers: [watcher, maker, watcher], ...LIMITS };
  const result = reconcile(opts, store.draft(), CONTEXT, failTest);
  t.deepEqual(seen, [0, 1, 1, 1]);
  t.deepEqual(result, {
    changes: [createTask],
    requeueAtMs: Number.POSITIVE_INFINITY,
    outcome: 'done',
  });
  t.is(store.view().tasks.size, 0);
});

test('reconcile: when a round changed a service, the next round covers only that service', async (t) => {
  const { store } = await openTestStoreWith([{ kind: 'putService', service: { id: WEB, spec: SPEC } }]);
  const seen: string[][] = [];
  const maker = controller((view, { scope }) => {
    seen.push([...scope.services]);
    if (view.tasks.size === 0) return { changes: [createTask] };
    const [task] = view.tasks.byService(WEB);
    if (task === undefined || task.desired === TaskState.Remove) return { changes: [] };
    return { changes: [{ kind: 'setDesired', taskId: task.id, desired: TaskState.Remove }] };
  });
  reconcile({ controllers: [maker], ...LIMITS }, store.draft(), CONTEXT, failTest);
  t.deepEqual(seen, [[WEB, 'db'], [WEB], [WEB]]);
});

test('reconcile: when a controller reaches changesMax, the later ones still run and the pass is truncated', async (t) => {
  const { store } = await openTestStoreWith([{ kind: 'putService', service: { id: WEB, spec: SPEC } }]);
  const maker = controller((view) => {
    const missing = 10 - view.tasks.size;
    return { changes: Array.from({ length: missing }, (_, slot) => ({ ...createTask, slot }) as Change) };
  });
  const later = controller(({ tasks }) => ({
    changes: [...tasks.all()].map(({ id }): Change => ({ kind: 'allocateTask', taskId: id, networks: [] })),
  }));
  const opts = { controllers: [maker, later], ...LIMITS, changesMax: 4 };
  const draft = store.draft();
  const result = reconcile(opts, draft, CONTEXT, failTest);
  t.is(result.changes.length, 8);
  t.is(draft.tasks.size, 4);
  t.is(result.outcome, 'truncated');
});

test('reconcile: when the changed services have more than tasksMax tasks, the pass ends after that round', async (t) => {
  const { store } = await openTestStoreWith([{ kind: 'putService', service: { id: WEB, spec: SPEC } }]);
  let rounds = 0;
  const maker = controller((view) => {
    rounds++;
    const changes = [1, 2, 3].map((slot): Change => ({ ...createTask, slot }) as Change);
    return { changes: view.tasks.size === 0 ? changes : [] };
  });
  const opts = { controllers: [maker], ...LIMITS, tasksMax: 2 };
  const result = reconcile(opts, store.draft(), CONTEXT, failTest);
  t.is(rounds, 1);
  t.is(result.changes.length, 3);
  t.is(result.outcome, 'done');
});

test('reconcile: when one controller fails, the others run and the earliest requeue time is returned', async (t) => {
  const { store } = await openTestStoreWith([]);
  const faults: string[] = [];
  const controllers = [
    controller(() => ({ changes: [], requeueAtMs: 9 })),
    controller(() => {
      throw new Error('cannot');
    }),
    controller(() => ({ changes: [], requeueAtMs: 7 })),
  ];
  const result = reconcile({ controllers, ...LIMITS }, store.draft(), CONTEXT, (name) => faults.push(name));
  t.is(result.requeueAtMs, 7);
  t.deepEqual(faults, ['one']);
});

test('reconcile: a truncated plan ends after the group of changes that the limit would divide', async (t) => {
  const { store } = await openTestStoreWith([{ kind: 'putService', service: { id: WEB, spec: SPEC } }]);
  const pair = (): Change[] => [{ ...createTask }, { ...createTask }];
  const maker = controller(() => joinPlans([pair(), pair(), pair()].map(indivisible)));
  const planned = (changesMax: number): number =>
    reconcile({ ...LIMITS, controllers: [maker], changesMax }, store.draft(), CONTEXT, failTest).changes
      .length;
  t.deepEqual([1, 2, 3].map(planned), [2, 2, 4]);
});
