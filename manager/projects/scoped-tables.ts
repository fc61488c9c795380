import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Task } from '#proto/types/objects.ts';
import type { TaskState } from '#proto/types/states.ts';
import type { TableView } from '../store/row-tables.ts';
import type { TaskTable } from '../store/tasks/task-table.ts';
import { redactedTask } from './redacted-errors.ts';

/* Tables that show some of the rows of another table. */

/** Returns a row as a caller sees it; undefined if it is hidden. */
export type Show<Row> = (row: Row) => Row | undefined;

export const hidden = (): undefined => undefined;

interface Rows<Id extends string, Row> extends TableView<Id, Row> {
  first(): Row | undefined;
  byIdPrefix(prefix: string): Row[];
}

interface NamedRows<Id extends string, Row> extends Rows<Id, Row> {
  byName(name: string): Row | undefined;
  byPrefix(prefix: string): readonly Row[];
}

export function listOf<Row>(rows: Iterable<Row>, show: Show<Row>): Row[] {
  const list: Row[] = [];
  for (const row of rows) {
    const shown = show(row);
    if (shown !== undefined) list.push(shown);
  }
  return list;
}

/** `more` are further methods of the result. Spreading the result instead would evaluate its size. */
export function rowsOf<Id extends string, Row extends object, More extends object = object>(
  table: TableView<Id, Row> & Partial<Rows<Id, Row>>,
  show: Show<NoInfer<Row>>,
  more?: More,
): Rows<Id, Row> & More {
  const all = (): Row[] => listOf(table.all(), show);
  const rows: Rows<Id, Row> = {
    get size() {
      return all().length;
    },
    get(id) {
      const row = table.get(id);
      return row && show(row);
    },
    all,
    first: () => all()[0],
    byIdPrefix: (prefix) => listOf(table.byIdPrefix?.(prefix) ?? [], show),
  };
  return Object.assign(rows, more);
}

export function namedRowsOf<Id extends string, Row extends object, More extends object = object>(
  table: NamedRows<Id, Row>,
  show: Show<NoInfer<Row>>,
  more?: More,
): NamedRows<Id, Row> & More {
  return Object.assign(rowsOf(table, show, more), {
    byName(name: string) {
      const row = table.byName(name);
      return row && show(row);
    },
    byPrefix: (prefix: string) => listOf(table.byPrefix(prefix), show),
  });
}

/** How much a caller sees of a project. `logs` is `redacted` with the output of tasks. */
export type Sight = 'none' | 'redacted' | 'logs' | 'all';

/** Returns the tasks as a caller sees them. */
export function tasksOf(tasks: TaskTable, sightOf: (id: ServiceId) => Sight): TaskTable {
  const sees = (id: ServiceId): boolean => sightOf(id) !== 'none';
  const isSeen = ({ serviceId }: Pick<Task, 'serviceId'>): boolean => sees(serviceId);
  const redacted = (task: Task): Task => (sightOf(task.serviceId) === 'all' ? task : redactedTask(task));
  const shown = (all: readonly Task[]): Task[] => all.filter(isSeen).map(redacted);
  const revisions = () => [...tasks.revisions()].filter(isSeen);
  const servicesOn = (id: NodeId): Set<ServiceId> => new Set([...tasks.servicesOn(id)].filter(sees));
  return {
    get size() {
      return revisions().reduce((sum, revision) => sum + revision.tasks, 0);
    },
    get(id) {
      const task = tasks.get(id);
      return task && isSeen(task) ? redacted(task) : undefined;
    },
    all: () => Iterator.from(tasks.all()).filter(isSeen).map(redacted),
    lazyByService(id) {
      const all = sees(id) ? tasks.lazyByService(id) : [];
      return sightOf(id) === 'all' ? all : all.map(redactedLazily);
    },
    byService: (id) => (sees(id) ? tasks.byService(id).map(redacted) : []),
    byNode: (id) => shown(tasks.byNode(id)),
    serviceTaskCount: (id) => (sees(id) ? tasks.serviceTaskCount(id) : 0),
    pageAfter(id, max) {
      let page = tasks.pageAfter(id, max);
      while (page.length > 0 && !page.some(isSeen)) page = tasks.pageAfter(page.at(-1)?.id, max);
      return shown(page);
    },
    byIdPrefix: (prefix) => shown(tasks.byIdPrefix(prefix)),
    drafted: () => shown(tasks.drafted()),
    assignedInDraft: () => shown(tasks.assignedInDraft()),
    countByState: () => countByState(tasks, new Set(revisions().map(({ serviceId }) => serviceId))),
    revisions,
    servicesOn,
    nodeIds: () => new Set([...tasks.nodeIds()].filter((id) => servicesOn(id).size > 0)),
  };
}

function redactedLazily(lazy: LazyTask): LazyTask {
  const { serviceId, specVersion, slot, nodeId, state, desired, hasOomKill } = lazy;
  let task: Task | undefined;
  return {
    ...{ serviceId, specVersion, slot, nodeId, state, desired, hasOomKill },
    get task() {
      task ??= redactedTask(lazy.task);
      return task;
    },
  };
}

function countByState(tasks: TaskTable, services: Iterable<ServiceId>): Map<TaskState, number> {
  const counts = new Map<TaskState, number>();
  for (const id of services)
    for (const { state } of tasks.lazyByService(id)) counts.set(state, (counts.get(state) ?? 0) + 1);
  return counts;
}
