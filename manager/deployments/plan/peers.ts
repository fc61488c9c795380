import type { ChangedService, Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { arePeers } from '../../orchestrator/dependencies/peers.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { presentService } from '../../orchestrator/plan-difference.ts';
import { type Readiness, readinessOf } from '../../orchestrator/rollout/readiness.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';

/* The servers of one database take turns when a deployment goes back, as they do when it goes forward. */

/** A stopped service counts as up, but adds nothing to a quorum. */
export function isServing(readiness: Readiness | undefined): boolean {
  return readiness?.isUp === true && readiness.ready > 0;
}

interface AwaitedPeer {
  readonly service: Service;
  /** The peer is down, and the rollback does no more for it. */
  readonly isGivenUp: boolean;
}

/** Returns the peer that must be healthy before a service gets its old spec. */
export function peerAheadOf(
  view: StoreView,
  { status: { changed } }: Deployment,
  { name, serviceId, before }: ChangedService,
): AwaitedPeer | undefined {
  const own = presentService(view, serviceId);
  if (!own || !before || !changesTasks(own, before)) return undefined;
  const turn = changed.findIndex((entry) => entry.name === name);
  const ahead = changed.flatMap((other, index) => {
    const service = presentService(view, other.serviceId);
    if (!service || !other.before || !arePeers(before, other.before)) return [];
    const goesFirst = index < turn && !other.isLeft && changesTasks(service, other.before);
    const isGivenUp = other.isLeft === true && !(other.isKept && other.hasRun);
    return goesFirst || !readinessOf(stateOf(view, service)).isUp ? { service, isGivenUp } : [];
  });
  return ahead.length > 0 && isServing(readinessOf(stateOf(view, own))) ? ahead[0] : undefined;
}
