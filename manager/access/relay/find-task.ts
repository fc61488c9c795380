import { invalid } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { Task } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState } from '#proto/types/states.ts';
import type { StoreView } from '../../store/view.ts';

/* Ids need the 12 characters that lists show: `docker inspect` tries every name as a container's first. */
const TASK_ID = /^[0-9a-z]{12,25}$/;
const CONTAINER_ID = /^[0-9a-f]{12,64}$/;
/** `web.1`, or `web.<node id>` for a global service; the name of a container adds the task's id. */
const TASK_NAME = /^\/?([^.]+)\.([0-9a-z]+)(?:\.([0-9a-z]{12,25}))?$/;
/** Tasks read before yielding to the event loop: a few milliseconds of work. */
const PAGE_TASKS = 2_000;

/** Returns the task with this id or prefix of it. */
export function taskById(view: StoreView, ref: string): Task | undefined {
  return TASK_ID.test(ref) ? onlyOne(ref, view.tasks.byIdPrefix(ref)) : undefined;
}

/** Returns the task with this container name. For a slot, returns the task that runs, or else the last one that had a container. */
export function taskByName(view: StoreView, ref: string): Task | undefined {
  const [, name = '', slot, id = ''] = TASK_NAME.exec(ref) ?? [];
  const service = view.services.byName(name);
  if (service === undefined) return undefined;
  return view.tasks
    .lazyByService(service.id)
    .filter((each) => (each.slot === 0 ? each.nodeId : String(each.slot)) === slot)
    .map(({ task }) => task)
    .filter((task) => task.id.startsWith(id))
    .sort((a, b) => rankOf(b) - rankOf(a) || b.createdAtMs - a.createdAtMs)[0];
}

function rankOf(task: Task): number {
  const { status } = task;
  if (status.container === undefined) return 0;
  if (status.state === TaskState.Running) return isAskedToStop(task) ? 3 : 4;
  return status.startedAtMs === undefined ? 1 : 2;
}

/** Returns the task whose container has this id or prefix of it. Reads all tasks: the store has no index of containers. */
export async function taskByContainer(view: StoreView, ref: string): Promise<Task | undefined> {
  if (!CONTAINER_ID.test(ref)) return undefined;
  const found: Task[] = [];
  for (let page = view.tasks.pageAfter(undefined, PAGE_TASKS); page.length > 0; ) {
    found.push(...page.filter(({ status }) => status.container?.id.startsWith(ref)));
    await yieldToEventLoop();
    page = view.tasks.pageAfter(page.at(-1)?.id, PAGE_TASKS);
  }
  return onlyOne(ref, found);
}

function onlyOne(ref: string, found: readonly Task[]): Task | undefined {
  if (found.length > 1) throw invalid(`Multiple IDs found with provided prefix: ${ref}`);
  return found[0];
}
