import type { TaskJson } from '#proto/api/docker.ts';
import type { ServiceExplanation, ServiceLoadView, TaskLoadView } from '#proto/api/services.ts';
import type { State, Tone } from '../tones.ts';
import { imageText } from './summary.ts';

export interface TaskRow {
  readonly id: string;
  /** Such as `web.2`. Tasks that have replaced each other share it. */
  readonly name: string;
  readonly node: string | undefined;
  readonly image: string;
  readonly deployment?: { readonly stack: string; readonly number: number };
  readonly state: State;
  readonly reason: string;
  readonly since: string;
  /** It is the task of its slot, or should run beside that. */
  readonly isCurrent: boolean;
  readonly isRunning: boolean;
  readonly isCanary: boolean;
  readonly load: TaskLoadView | undefined;
}

interface TaskFacts {
  readonly service: string;
  /** Names by id. */
  readonly nodes: ReadonlyMap<string, string>;
  readonly stack?: string | undefined;
  /** The ids of the nodes that do not report. */
  readonly silentNodes?: ReadonlySet<string>;
  readonly explanation?: ServiceExplanation | undefined;
  readonly load?: ServiceLoadView | undefined;
}

const TONES: Readonly<Record<string, Tone>> = {
  running: 'good',
  pending: 'warning',
  failed: 'error',
  rejected: 'error',
  complete: 'done',
  shutdown: 'neutral',
  remove: 'neutral',
  orphaned: 'neutral',
};
const UNKNOWN: State = { tone: 'warning', text: 'unknown' };

const NAMES: Readonly<Intl.Collator> = new Intl.Collator('en', { numeric: true });

/** Returns the current tasks by name, and then the others, the newest first. */
export function taskRows(
  tasks: readonly TaskJson[],
  { service, stack, nodes, silentNodes, explanation, load }: TaskFacts,
): TaskRow[] {
  const explained = new Map(explanation?.Tasks.map((task) => [task.ID, task]));
  const loads = new Map(load?.Tasks.map((task) => [task.ID, task]));
  const canaries = new Set(explanation?.Canaries);
  const rows = tasks.map((task): TaskRow => {
    const { ID, Status } = task;
    const node = task.NodeID && (nodes.get(task.NodeID) ?? task.NodeID);
    const place = task.Slot ?? (task.JobIteration ? undefined : node);
    const number = explanation?.Deployments?.[ID];
    const isUnknown = silentNodes?.has(task.NodeID ?? '') === true && !hasEnded(task);
    return {
      ...(stack !== undefined && number !== undefined && { deployment: { stack, number } }),
      ...{
        id: ID,
        node,
        state: isUnknown ? UNKNOWN : stateOf(task),
        since: Status.Timestamp,
        load: loads.get(ID),
      },
      name: place === undefined ? service : `${service}.${place}`,
      image: imageText(task.Spec.ContainerSpec?.Image ?? ''),
      reason:
        explained.get(ID)?.Reason ?? Status.Err ?? (Status.Message === Status.State ? '' : Status.Message),
      isCurrent: explained.has(ID) || (!isLeaving(task) && !hasEnded(task)),
      isRunning: Status.State === 'running' && !isLeaving(task) && !isUnknown,
      isCanary: canaries.has(ID),
    };
  });
  return [
    ...rows.filter(({ isCurrent }) => isCurrent).sort((a, b) => NAMES.compare(a.name, b.name)),
    ...rows.filter(({ isCurrent }) => !isCurrent).sort((a, b) => Date.parse(b.since) - Date.parse(a.since)),
  ];
}

function isLeaving({ DesiredState }: TaskJson): boolean {
  return DesiredState === 'shutdown' || DesiredState === 'remove';
}

export function hasEnded({ Status }: TaskJson): boolean {
  return ['failed', 'rejected', 'complete', 'shutdown', 'remove', 'orphaned'].includes(Status.State);
}

function stateOf(task: TaskJson): State {
  if (isLeaving(task) && !hasEnded(task)) return { tone: 'neutral', text: 'stopping' };
  // A task is held in this state during the delay of a restart.
  if (task.DesiredState === 'ready' && task.Status.State === 'ready')
    return { tone: 'warning', text: 'waiting' };
  return { tone: TONES[task.Status.State] ?? 'busy', text: task.Status.State };
}

/** Returns the task whose output tells most about a problem: the one that has failed last. */
export function lastFailed(rows: readonly TaskRow[]): TaskRow | undefined {
  return rows
    .filter(({ state }) => state.text === 'failed')
    .sort((a, b) => Date.parse(b.since) - Date.parse(a.since))[0];
}
