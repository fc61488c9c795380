import type { StatusView } from '#proto/api/observing.ts';
import { type Harm, harmOf, type NodeLoss } from '#proto/text/plans/node-loss.ts';
import type { Tone } from '../tones.ts';

/** Each node takes a forecast, which can cost a manager seconds. A larger cluster is forecast only on request. */
const UNASKED_MAX = { nodes: 10, tasks: 500 };
const PAUSE_MS = 60_000;
/** Memory estimates, standby copies and backups change without a change of the status. */
const FRESH_MS = 10 * 60_000;

export const HARM_TONES: Readonly<Record<Harm, Tone>> = {
  lasting: 'warning',
  unknown: 'neutral',
  passing: 'warning',
  none: 'good',
};

/** When the forecasts of all nodes were last made, and for which `shapeOf`. */
export interface Round {
  readonly atMs: number;
  readonly shape: string;
}

type Status = Pick<StatusView, 'Nodes' | 'Services' | 'Deployments'>;

/** Returns a text that changes with the nodes, and with the services' numbers of tasks. */
export function shapeOf({ Nodes, Services }: Status): string {
  return JSON.stringify([
    Nodes.map(({ ID, State, Availability, Role }) => [ID, State, Availability, Role === 'worker']),
    Services.map(({ ID, DesiredTasks, RunningTasks }) => [ID, DesiredTasks, RunningTasks]),
  ]);
}

export function isSmall({ Nodes, Services }: Status): boolean {
  const tasks = Services.reduce((sum, { DesiredTasks }) => sum + DesiredTasks, 0);
  return Nodes.length <= UNASKED_MAX.nodes && tasks <= UNASKED_MAX.tasks;
}

/** Returns when the next round begins without a request; undefined in a large cluster and during a deployment. */
export function nextRoundMs(status: Status, last: Round | undefined): number | undefined {
  if (!isSmall(status) || status.Deployments.length > 0) return undefined;
  if (last === undefined) return 0;
  return last.atMs + (last.shape === shapeOf(status) ? FRESH_MS : PAUSE_MS);
}

/** Returns the nodes whose failure would cost something, those with lasting harm first. */
export function harmful(losses: readonly NodeLoss[]): NodeLoss[] {
  const { lasting = [], unknown = [], passing = [] } = Object.groupBy(losses, harmOf);
  return [...lasting, ...unknown, ...passing];
}
