import type { ObjectPlan, PlanView, ServicePlan, TaskPlan, VolumePlan } from '../../api/plans.ts';
import { humanSize } from '../../base/bytes.ts';

export const INCOMPLETE = 'The forecast ended early: more tasks will change.';

/** A line names at most this many tasks and counts the rest. */
const TASKS_NAMED_MAX = 3;

type SizeText = (bytes: number, measuredAt: string | undefined) => string;

/** Returns a plan as text, one line for each object, task and volume that changes. */
export function planLines(
  { Objects, Services, Volumes = [], Complete, Warnings = [] }: PlanView,
  sizeText: SizeText = (bytes) => humanSize(bytes),
): string[] {
  const lines = [
    ...Warnings,
    ...Objects.map(objectLine),
    ...Services.flatMap(serviceLines),
    ...Volumes.map((volume) => volumeLine(volume, sizeText)),
    ...(Complete ? [] : [INCOMPLETE]),
  ];
  return lines.length === 0 ? ['Nothing changes.'] : lines;
}

export function objectLine({ Kind, Name, Action }: ObjectPlan): string {
  return `${Kind} ${Name}: ${Action}`;
}

function serviceLines({ Name, Action, Tasks, Kept }: ServicePlan): string[] {
  const inPlace = Action === 'update' && Tasks.length === 0 ? ' in place' : '';
  const kept =
    Kept === 0 ? [] : [`  ${Kept} ${Kept === 1 ? 'task stays as it is' : 'tasks stay as they are'}`];
  const action = Action === 'none' ? 'same settings' : Action;
  return [`service ${Name}: ${action}${inPlace}`, ...taskLines(Tasks), ...kept];
}

/** Returns a line for each task. Tasks that share a reason get one line, at the place of the first. */
export function taskLines(tasks: readonly TaskPlan[]): string[] {
  const groups = Map.groupBy(tasks, (task) =>
    task.Reason === undefined
      ? task
      : JSON.stringify([task.Action, task.Reason, task.Stays, namedNodeOf(task)]),
  );
  return [...groups.values()].map((group) => taskLine({ ...(group[0] as TaskPlan), Name: namesText(group) }));
}

/** Returns the node that the line of a task with a reason names. */
function namedNodeOf({ Action, From, Stays }: TaskPlan): string | undefined {
  return Stays || Action === 'remove' ? From : undefined;
}

function namesText(tasks: readonly TaskPlan[]): string {
  const names = tasks.slice(0, TASKS_NAMED_MAX).map(({ Name }) => Name);
  const others = tasks.length - names.length;
  return `${names.join(', ')}${others > 0 ? ` and ${others} more` : ''}`;
}

export function taskLine({ Name, Action, From, To, Reason, Stays }: TaskPlan): string {
  if (Stays) return `  ${Name}: keeps running on ${From}, and finds no other node: ${Reason}`;
  if (Action === 'remove' && Reason !== undefined) return `  ${Name}: lost with ${From}: ${Reason}`;
  if (Reason !== undefined) return `  ${Name}: ${Action}, finds no node: ${Reason}`;
  if (Action === 'remove') return `  ${Name}: remove${From === undefined ? '' : ` from ${From}`}`;
  const from = From === undefined || From === To ? '' : ` from ${From}`;
  return `  ${Name}: ${Action}${from} ${from === '' ? 'on' : 'to'} ${To}`;
}

export function volumeLine(
  { Name, Action, From, To, SizeBytes, MeasuredAt, Reason }: VolumePlan,
  sizeText: SizeText = (bytes) => humanSize(bytes),
): string {
  const texts: Record<VolumePlan['Action'], string> = {
    create: `create on ${To}`,
    adopt: `use the directory on ${To}`,
    unfollow: `tasks no longer follow it; its directory stays on ${From}`,
    move: `move from ${From} to ${To}`,
    failover: `continue from the standby copy on ${To}; the old data stays on ${From}`,
    restore: `restore a backup on ${To}; newer data stays on ${From}`,
    reset: `start empty on ${To}; the data stays on ${From}`,
    keep: `no service uses it; the data stays on ${To}`,
    stay: `cannot leave ${To}`,
    lose: `unavailable until ${To} returns`,
  };
  const size = SizeBytes === undefined ? '' : ` (${sizeText(SizeBytes, MeasuredAt)})`;
  return `volume ${Name}${size}: ${texts[Action]}${Reason === undefined ? '' : `: ${Reason}`}`;
}
