import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import type { TaskState } from '#proto/types/states.ts';
import type { TableView } from '../store/row-tables.ts';
import type { TaskTable } from '../store/tasks/task-table.ts';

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

/** Returns the tasks of the services for which `sees` is true. */
export function tasksOf(tasks: TaskTable, sees: (id: ServiceId) => boolean): TaskTable {
  const isSeen = ({ serviceId }: Pick<Task, 'serviceId'>): boolean => sees(serviceId);
  const revisions = () => [...tasks.revisions()].filter(isSeen);
  const servicesOn = (id: NodeId): Set<ServiceId> => new Set([...tasks.servicesOn(id)].filter(sees));
  return {
    get size() {
      return revisions().reduce((sum, revision) => sum + revision.tasks, 0);
    },
    get(id) {
      const task = tasks.get(id);
      return task && isSeen(task) ? task : undefined;
    },
    all: () => Iterator.from(tasks.all()).filter(isSeen),
    lazyByService: (id) => (sees(id) ? tasks.lazyByService(id) : []),
    byService: (id) => (sees(id) ? tasks.byService(id) : []),
    byNode: (id) => tasks.byNode(id).filter(isSeen),
    serviceTaskCount: (id) => (sees(id) ? tasks.serviceTaskCount(id) : 0),
    pageAfter(id, max) {
      let page = tasks.pageAfter(id, max);
      while (page.length > 0 && !page.some(isSeen)) page = tasks.pageAfter(page.at(-1)?.id, max);
      return page.filter(isSeen);
    },
    byIdPrefix: (prefix) => tasks.byIdPrefix(prefix).filter(isSeen),
    drafted: () => tasks.drafted().filter(isSeen),
    assignedInDraft: () => tasks.assignedInDraft().filter(isSeen),
    countByState: () => countByState(tasks, new Set(revisions().map(({ serviceId }) => serviceId))),
    revisions,
    servicesOn,
    nodeIds: () => new Set([...tasks.nodeIds()].filter((id) => servicesOn(id).size > 0)),
  };
}

function countByState(tasks: TaskTable, services: Iterable<ServiceId>): Map<TaskState, number> {
  const counts = new Map<TaskState, number>();
  for (const id of services)
    for (const { state } of tasks.lazyByService(id)) counts.set(state, (counts.get(state) ?? 0) + 1);
  return counts;
}
