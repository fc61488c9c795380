import type { TaskJson } from '#proto/api/docker.ts';
import type { ServiceStatusView } from '#proto/api/observing.ts';
import type { State } from '../tones.ts';

export interface TaskRow {
  readonly id: string;
  readonly name: string;
  /** Undefined after its removal. */
  readonly service: string | undefined;
  readonly state: State;
  readonly hasEnded: boolean;
  readonly since: string;
  readonly image: string;
  readonly reason: string | undefined;
}

const ENDS: Readonly<Record<string, State['tone']>> = {
  complete: 'done',
  shutdown: 'neutral',
  remove: 'neutral',
  failed: 'error',
  rejected: 'error',
  orphaned: 'warning',
};

/** Returns the tasks in order of name; of one name, the newest first. */
export function taskRows(
  tasks: readonly TaskJson[],
  services: readonly ServiceStatusView[],
  isDown: boolean,
): TaskRow[] {
  const names = new Map(services.map(({ ID, Name }) => [ID, Name]));
  const rows = tasks.map((task): TaskRow => {
    const { ID, ServiceID, Slot, Spec, Status } = task;
    const service = names.get(ServiceID);
    return {
      id: ID,
      name: `${service ?? ServiceID}${Slot ? `.${Slot}` : ''}`,
      service,
      state: stateOf(task, isDown),
      hasEnded: Status.State in ENDS,
      since: Status.Timestamp,
      image: Spec.ContainerSpec?.Image?.split('@')[0] ?? '',
      reason: isDown && !(Status.State in ENDS) ? undefined : Status.Err,
    };
  });
  return rows.sort(
    (a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }) || b.since.localeCompare(a.since),
  );
}

function stateOf({ Status: { State: text }, DesiredState }: TaskJson, isDown: boolean): State {
  const end = ENDS[text];
  if (end !== undefined) return { tone: end, text };
  if (isDown) return { tone: 'warning', text: 'unknown' };
  if (DesiredState === 'shutdown' || DesiredState === 'remove') return { tone: 'busy', text: 'stopping' };
  return { tone: text === 'running' ? 'good' : 'busy', text };
}
