import { isoTime } from '#proto/base/duration.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ProblemSubject } from '#proto/types/problem.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { TagVerdicts } from '../../../deployments/history/tag-verdicts.ts';
import type { RouteRequests } from '../../../orchestrator/controller.ts';
import { stackOf } from '../../../orchestrator/stacks.ts';
import type { StoreView } from '../../../store/view.ts';

/** What problems are found from. */
export interface ProblemContext {
  readonly view: StoreView;
  readonly nowMs: number;
  /** The recent requests, which only the leader knows. */
  readonly requests?: Pick<RouteRequests, 'recentOf'> | undefined;
  /** Which tags have moved; only the leader knows that, too. */
  readonly imageChecks?: TagVerdicts | undefined;
}

export interface CountedContext extends Omit<ProblemContext, 'requests'> {
  /** Counted only if a volume is to be replaced without a command, or a node is draining. */
  readonly usage: CountedNodes | undefined;
}

/** How long a single failure stays a problem if nothing is tried after it. An operator has seen it by then. */
export const FAILURE_SHOWN_MS = 24 * 3_600_000;

/** Returns the key of the problem of a node that is down or about to be. */
export function nodeKey(id: NodeId): string {
  return `node/${id}`;
}

/** Returns the key of a problem that routine work causes and ends. Its alert begins late. */
export function passingKey(key: string): string {
  return `passing/${key}`;
}

export function isPassingKey(key: string): boolean {
  return key.startsWith(passingKey(''));
}

export function serviceSubject(view: StoreView, service: Service): ProblemSubject {
  const stack = stackOf(service);
  const project = projectOf(view, 'service', service);
  return { type: 'service', name: service.spec.name, project, ...(stack !== undefined && { stack }) };
}

/** Returns a time such as `2026-12-27 03:00 UTC`. */
export function timeText(ms: number): string {
  return `${isoTime(ms).slice(0, 16).replace('T', ' ')} UTC`;
}
