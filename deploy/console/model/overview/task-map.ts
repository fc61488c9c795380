import type { ServiceStatusView } from '#proto/api/observing.ts';
import { numberText } from '../format.ts';
import type { LiveTask } from '../live.ts';

/** How the map draws a task. `outdated`: it runs, and an update will replace it. `unknown`: its node is down. */
export const TASK_MARKS = ['running', 'starting', 'outdated', 'stopping', 'unknown'] as const;
export type TaskMark = (typeof TASK_MARKS)[number];

/** The tasks of one service on one node. */
export interface TaskGroup {
  readonly service: string;
  readonly tasks: readonly { readonly id: string; readonly mark: TaskMark }[];
}

/** Where the tiles of a large cluster are, in pixels. */
export interface Grid {
  readonly columns: number;
  /** A tile has room for `side` × `side` tasks. */
  readonly side: number;
  /** The distance from one task to the next, and from one tile to the next. */
  readonly taskStep: number;
  readonly tileStep: number;
  readonly height: number;
}

const SIDE_MAX = 10;
/** The padding of a tile on both sides, and the gap to the next. */
const TILE_EXTRA = 8;

/**
 * Returns the newest version of the spec among the tasks of each service that is being updated. In other services, versions
 * also differ after changes that replace no task, such as scaling.
 */
export function newestVersions(
  services: readonly ServiceStatusView[],
  tasks: Iterable<LiveTask>,
): ReadonlyMap<string, number> {
  const newest = new Map(services.filter(({ Health }) => Health === 'updating').map(({ ID }) => [ID, 0]));
  for (const { ServiceID, Version } of tasks)
    if (Version > (newest.get(ServiceID) ?? Number.POSITIVE_INFINITY)) newest.set(ServiceID, Version);
  return newest;
}

export function markOf(task: LiveTask, isNodeDown: boolean, newest: ReadonlyMap<string, number>): TaskMark {
  if (isNodeDown) return 'unknown';
  // The desired state of a job's task is `complete`.
  if (task.DesiredState === 'shutdown' || task.DesiredState === 'remove') return 'stopping';
  if (task.State !== 'running') return 'starting';
  return task.Version < (newest.get(task.ServiceID) ?? 0) ? 'outdated' : 'running';
}

export function isChanging(mark: TaskMark): boolean {
  return mark === 'starting' || mark === 'stopping';
}

/** Returns at most `max` of the items in their order. Those that change are left out last, so that they can be watched. */
export function mostTelling<T>(
  items: readonly T[],
  max: number,
  isChanging: (item: T) => boolean,
): readonly T[] {
  if (items.length <= max) return items;
  const ranked = items.map((item, at) => ({ item, at, rank: isChanging(item) ? 0 : 1 }));
  const kept = ranked.sort((a, b) => a.rank - b.rank).slice(0, max);
  return kept.sort((a, b) => a.at - b.at).map(({ item }) => item);
}

/** Groups the tasks of a node by service, in the order of the services' names. */
export function taskGroups(
  tasks: readonly LiveTask[],
  names: ReadonlyMap<string, string>,
  mark: (task: LiveTask) => TaskMark,
): TaskGroup[] {
  return [...Map.groupBy(tasks, ({ ServiceID }) => ServiceID)]
    .map(([id, own]) => ({
      service: names.get(id) ?? id,
      tasks: own.map((task) => ({ id: task.ID, mark: mark(task) })),
    }))
    .sort((a, b) => (a.service < b.service ? -1 : 1));
}

/** Returns a text such as `2 running, 1 starting`. */
export function marksText(marks: readonly TaskMark[]): string {
  const counts = TASK_MARKS.map((mark) => [mark, marks.filter((each) => each === mark).length] as const);
  return (
    counts.flatMap(([mark, count]) => (count > 0 ? [`${numberText(count)} ${mark}`] : [])).join(', ') ||
    'no tasks'
  );
}

/** Lays out `tiles` tiles, of which the fullest has `tasksMax` tasks. Few tiles get larger tasks. */
export function gridOf(tiles: number, tasksMax: number, width: number): Grid {
  const side = Math.min(SIDE_MAX, Math.max(2, Math.ceil(Math.sqrt(tasksMax))));
  const taskStep = tiles * side ** 2 > 4_000 ? 5 : 10;
  const tileStep = side * taskStep + TILE_EXTRA;
  const columns = Math.max(1, Math.floor(width / tileStep));
  return { columns, side, taskStep, tileStep, height: Math.ceil(tiles / columns) * tileStep };
}

/** Returns the index of the tile at a point; -1 beside the grid. */
export function tileAt({ columns, tileStep }: Grid, x: number, y: number): number {
  const column = Math.floor(x / tileStep);
  return column < 0 || column >= columns ? -1 : Math.floor(y / tileStep) * columns + column;
}
