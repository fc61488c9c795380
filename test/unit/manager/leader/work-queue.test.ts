import test from 'ava';
import { WorkQueue } from '#manager/leader/work-queue.ts';
import type { PartialScope } from '#manager/orchestrator/controller.ts';
import type { StoreView } from '#manager/store/view.ts';
import { assert } from '#proto/base/assert.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';

const OPTS = { tasksMax: 10, nodesMax: 2 };

/** A view with these numbers of tasks per service, and these nodes. Tasks of `removed` services are still stored. */
function viewOf(
  tasksOf: Readonly<Record<string, number>>,
  nodes: readonly string[],
  removed: readonly string[] = [],
) {
  const total = Object.values(tasksOf).reduce((sum, tasks) => sum + tasks, 0);
  const ids = Object.keys(tasksOf).filter((id) => !removed.includes(id));
  return {
    services: { size: ids.length, get: () => undefined, all: () => ids.map((id) => ({ id })) },
    nodes: { size: nodes.length, all: () => nodes.map((id) => ({ id })) },
    tasks: {
      size: total,
      serviceTaskCount: (id: ServiceId) => tasksOf[id] ?? 0,
      revisions: () => Object.keys(tasksOf).map((serviceId) => ({ serviceId, specVersion: 1, tasks: 1 })),
      nodeIds: () => new Set(nodes),
    },
  } as unknown as StoreView;
}

function scopeOf(services: readonly string[], nodes: readonly string[] = []): PartialScope {
  return { services: new Set(services as ServiceId[]), nodes: new Set(nodes as NodeId[]) };
}

function nextPart(queue: WorkQueue, view: StoreView, onDivide = (): void => undefined): string[][] {
  const scope = queue.next(view, onDivide);
  assert(scope !== 'all', 'the scope is a part');
  return [[...scope.services], [...scope.nodes]];
}

function allParts(queue: WorkQueue, view: StoreView): string[][][] {
  const parts: string[][][] = [];
  while (!queue.isEmpty) parts.push(nextPart(queue, view));
  return parts;
}

test('work queue: the whole cluster fits one pass, returns it as one scope', (t) => {
  const queue = new WorkQueue(OPTS);
  queue.add('all');
  queue.add(scopeOf(['a']));
  t.is(
    queue.next(viewOf({ a: 4, b: 4 }, ['n1']), () => t.fail('is divided')),
    'all',
  );
  t.true(queue.isEmpty);
});

test('work queue: the whole cluster is too large, divides it once into parts without repetition', (t) => {
  const queue = new WorkQueue(OPTS);
  queue.add('all');
  let divisions = 0;
  const view = viewOf({ a: 4, b: 4, c: 20, d: 1 }, ['n1', 'n2', 'n3']);
  t.deepEqual(
    nextPart(queue, view, () => void divisions++),
    [
      ['a', 'b'],
      ['n1', 'n2'],
    ],
  );
  t.is(divisions, 1);
  t.deepEqual(allParts(queue, view), [
    [['c'], ['n3']],
    [['d'], []],
  ]);
});

test('work queue: tasks of a removed service are still stored, the parts include that service', (t) => {
  const queue = new WorkQueue(OPTS);
  queue.add('all');
  t.deepEqual(allParts(queue, viewOf({ a: 9, b: 9 }, [], ['b'])), [
    [['a'], []],
    [['b'], []],
  ]);
});

test('work queue: services are added while others wait, come after them', (t) => {
  const queue = new WorkQueue(OPTS);
  const view = viewOf({ a: 9, b: 9, c: 9 }, []);
  queue.add(scopeOf(['b', 'c']));
  t.deepEqual(nextPart(queue, view), [['b'], []]);
  queue.add(scopeOf(['a', 'b', 'c'], ['n9']));
  t.deepEqual(allParts(queue, view), [
    [['c'], ['n9']],
    [['a'], []],
    [['b'], []],
  ]);
});
