import { AUTOMATIC } from '#proto/types/access/audit.ts';
import { deriveId, type ServiceId } from '#proto/types/ids.ts';
import type { Service, TaskStatus } from '#proto/types/objects.ts';
import { isTerminal, TaskState } from '#proto/types/states.ts';
import { oneOffOf } from '../orchestrator/one-offs/spec.ts';
import type { StoreView } from '../store/view.ts';
import type { DutyModules } from './duty.ts';

/* A hook is a user's service, which the leader runs as a one-off task. */

export interface HookModules extends Pick<DutyModules, 'store' | 'clock'> {
  readonly signal: AbortSignal;
}

const TASK_WAIT = { everyMs: 50, withinMs: 5 * 60_000 };
const SUFFIX_CHARS = 6;

/**
 * Runs a hook, and returns why it has failed; undefined if it has succeeded. By default the id of its job follows from the
 * arguments, so a new leader waits for the task that the last one has started.
 */
export async function runHook(
  modules: HookModules,
  hook: Service,
  args: readonly string[],
  id = deriveId<'service'>([hook.id, hook.specVersion, ...args].join(' ')),
): Promise<string | undefined> {
  const { store } = modules;
  // The job of an earlier attempt is being removed, and its task must not count for this one.
  await poll(modules, TASK_WAIT, () => (store.view().services.get(id)?.pendingDelete ? undefined : true));
  if (store.view().services.get(id) === undefined) {
    const { spec } = oneOffOf(store.view(), hook, { args }, id.slice(0, SUFFIX_CHARS));
    await store.update({
      author: AUTOMATIC,
      expects: [{ table: 'service', id, version: 0 }],
      changes: [{ kind: 'putService', service: { id, spec } }],
    });
  }
  const end = await poll(modules, TASK_WAIT, () => endOf(store.view(), id));
  await store.update({ changes: [{ kind: 'delete', table: 'service', id }] });
  if (end === undefined) return `it has not ended within ${TASK_WAIT.withinMs / 60_000} minutes`;
  return end.state === TaskState.Complete ? undefined : (end.error ?? end.message);
}

/** Returns how the job's task has ended; undefined while it has not. */
function endOf({ services, tasks, nodes }: StoreView, id: ServiceId): Omit<TaskStatus, 'atMs'> | undefined {
  const own = tasks.byService(id);
  const ended = own.find(({ status }) => isTerminal(status.state));
  if (ended !== undefined) return ended.status;
  if (own.some(({ nodeId }) => nodeId && nodes.get(nodeId)?.status.state === 'down'))
    return { state: TaskState.Failed, message: 'the node of its task is down' };
  if (services.get(id) !== undefined) return undefined;
  return { state: TaskState.Failed, message: 'its task has found no node, or was removed' };
}

/** Asks at intervals until the result is not undefined. Returns undefined if that has not happened within `withinMs`. */
export async function poll<T>(
  { clock, signal }: Pick<HookModules, 'clock' | 'signal'>,
  { everyMs, withinMs }: { readonly everyMs: number; readonly withinMs: number },
  ask: () => Promise<T | undefined> | T | undefined,
): Promise<T | undefined> {
  const untilMs = clock.monotonicMs() + withinMs;
  for (;;) {
    const result = await ask();
    if (result !== undefined || clock.monotonicMs() >= untilMs) return result;
    await clock.sleep(everyMs, signal);
  }
}
