import type { FailureCostView, PlanView } from '../../api/plans.ts';
import { assert } from '../../base/assert.ts';

/* What `shoal what-if` and the console say about the failure of each node. Pure. */

export interface NodeLoss extends FailureCostView {
  readonly Node: string;
  /** The tasks that would not be replaced. Those of global services never are, and do not count. */
  readonly TasksWaiting: readonly string[];
  /** False if the forecast ended before every service had converged. */
  readonly Complete: boolean;
}

export const LOSS_HEADINGS = ['If it fails', 'Quorum', 'Tasks', 'Memory', 'Data', 'Routes'] as const;
/** The text of a cell without findings. */
export const UNHARMED = 'ok';

/** Sums up the forecast in which this node fails. */
export function nodeLossOf(Node: string, { Loss, Services, Complete }: PlanView): NodeLoss {
  assert(Loss !== undefined, 'the forecast of a failed node has its cost');
  const TasksWaiting = Services.flatMap(({ Tasks }) => Tasks)
    .filter(({ Reason }) => Reason !== undefined)
    .map(({ Name }) => Name);
  return { Node, ...Loss, TasksWaiting, Complete };
}

/** Returns a cell for each of `LOSS_HEADINGS`. */
export function lossRow(loss: NodeLoss): string[] {
  const waiting = loss.TasksWaiting.length;
  return [
    loss.Node,
    loss.HasQuorum ? UNHARMED : 'LOST',
    waiting > 0 ? `${waiting} not replaced` : loss.Complete ? UNHARMED : 'unknown',
    cellOf({ 'too little on': loss.Overfull }),
    cellOf({ 'unavailable:': loss.VolumesUnavailable, 'loses writes:': loss.VolumesReplaced }),
    cellOf({ 'down:': loss.RoutesDown, 'interrupted:': loss.RoutesInterrupted }),
  ];
}

function cellOf(findings: Readonly<Record<string, readonly string[]>>): string {
  const found = Object.entries(findings).filter(([, names]) => names.length > 0);
  return found.map(([what, names]) => `${what} ${names.join(', ')}`).join('; ') || UNHARMED;
}

/** `lasting`: something would stay down until an operator acts. `passing`: all would return, after a gap or without some writes. */
export type Harm = 'lasting' | 'unknown' | 'passing' | 'none';

export function harmOf(loss: NodeLoss): Harm {
  const lasting = [loss.TasksWaiting, loss.Overfull, loss.VolumesUnavailable, loss.RoutesDown].flat();
  if (!loss.HasQuorum || lasting.length > 0) return 'lasting';
  if (!loss.Complete) return 'unknown';
  return loss.VolumesReplaced.length + loss.RoutesInterrupted.length > 0 ? 'passing' : 'none';
}

const NAMES_MAX = 5;

/** Answers whether any one node can fail, and returns the worst harm. */
export function anyNodeAnswer(losses: readonly NodeLoss[]): { readonly harm: Harm; readonly text: string } {
  const { lasting, unknown, passing } = Object.groupBy(losses, harmOf);
  if (lasting)
    return {
      harm: 'lasting',
      text: `No: the cluster would not fully recover from the failure of ${anyOf(lasting)}.`,
    };
  if (unknown)
    return {
      harm: 'unknown',
      text: `Unknown: the forecast did not finish for the failure of ${anyOf(unknown)}.`,
    };
  if (passing)
    return {
      harm: 'passing',
      text: `Yes, but the failure of ${anyOf(passing)} would interrupt routes or lose writes.`,
    };
  return { harm: 'none', text: 'Yes: the cluster would recover by itself from the failure of any one node.' };
}

function anyOf(losses: readonly NodeLoss[]): string {
  if (losses.length > NAMES_MAX) return `any of ${losses.length} nodes`;
  return new Intl.ListFormat('en', { type: 'disjunction' }).format(losses.map(({ Node }) => Node));
}
