import { sameValue } from '#proto/types/same-value.ts';
import { chainOf, type DatabaseLog } from '#proto/types/volumes/database-log.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { managersRun } from '../../../store/releases.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../../plans.ts';
import { hasData, hasLiveData, type Placed } from '../operations/begin.ts';
import { put, settingsOfVolume } from '../operations/operation.ts';
import { isOutdated } from '../outdated.ts';
import { awaitsComparison, continuesOn, followerOf, newChain, serverOf } from './chains.ts';
import { isReleased, type Logged, left, nextClaimOf } from './claims.ts';
import { lastServerOf } from './server.ts';

/** Keeps the field `log` of each volume with the label `shoal.volume.database`: its server, its chain and its claim. */
export const databaseLogController: Controller = {
  name: 'database-logs',
  plan: (view, { scope, nowMs }) =>
    joinPlans(volumesInScope(view, scope).map((volume) => planLog(view, volume, nowMs))),
};

function planLog(view: StoreView, volume: Volume, nowMs: number): Plan {
  const { log, operation } = volume;
  if (log === undefined) return planFirst(view, volume, nowMs);
  const logged = { ...volume, log };
  if (!hasData(logged)) return log.chain ? write(volume, withoutChain(log, nowMs)) : planEnd(view, logged);
  const settled = withoutFormer(view, logged, nowMs);
  if (settled !== undefined) return write(volume, settled);
  // The claim and the chain are what a failover continues from.
  if (!hasLiveData(view, volume) || isOutdated(volume) || operation?.kind === 'failover') return EMPTY_PLAN;
  return awaitsComparison(view, volume) ? EMPTY_PLAN : planChain(view, logged, nowMs);
}

function planFirst(view: StoreView, volume: Volume, nowMs: number): Plan {
  const kind = hasData(volume) ? settingsOfVolume(view, volume).database : undefined;
  const serviceId = kind && managersRun(view, '0.7.0') ? serverOf(view, volume) : undefined;
  if (kind === undefined || serviceId === undefined) return EMPTY_PLAN;
  const claim = { state: 'async', term: Math.floor(nowMs), sinceMs: nowMs } as const;
  return write(volume, { kind, serviceId, claim, copies: [] });
}

/** Returns the log without what belongs to former data, removed nodes or forgotten terms; undefined if it has none of that. */
function withoutFormer(view: StoreView, volume: Logged, nowMs: number): DatabaseLog | undefined {
  const { log, data } = volume;
  const { chain, claim, source } = log;
  if (chain !== undefined && chainOf(volume) === undefined) {
    const { source: _, ...rest } = withoutChain(log, nowMs);
    return rest;
  }
  const copies = log.copies.filter(({ nodeId }) => view.nodes.get(nodeId) !== undefined);
  if (copies.length < log.copies.length) return { ...log, copies };
  const wentBack = (source?.term ?? 0) > claim.term || (data?.isUnconfirmed && chain && !chain.isClosed);
  if (!wentBack) return undefined;
  return {
    ...log,
    claim: left(log, 'managers', nowMs),
    ...(chain && { chain: { ...chain, isClosed: true } }),
  };
}

function withoutChain({ chain: _, ...log }: DatabaseLog, nowMs: number): DatabaseLog {
  const { completeUntilMs: _complete, ...claim } = left(log, 'chain', nowMs);
  return { ...log, claim };
}

function planChain(view: StoreView, volume: Logged & Placed, nowMs: number): Plan {
  const { log } = volume;
  const serviceId = serverOf(view, volume) ?? log.serviceId;
  if (serviceId !== log.serviceId) return write(volume, { ...log, serviceId });
  const lastServer = lastServerOf(view, volume, log);
  if (lastServer && !sameValue(lastServer, log.lastServer)) return write(volume, { ...log, lastServer });
  const { nodeId, untilMs = Number.POSITIVE_INFINITY } = followerOf(view, volume, nowMs);
  if (continuesOn(volume, nodeId))
    return log.chain
      ? joinPlans([planClaim(view, volume, nowMs), waitUntil(untilMs)])
      : planEnd(view, volume);
  if (log.claim.state !== 'async') return write(volume, { ...log, claim: left(log, 'chain', nowMs) });
  // The follower stays until no commit waits for it.
  if ((log.chain && !isReleased(log)) || volume.data.isUnconfirmed) return EMPTY_PLAN;
  const next = withoutChain(log, nowMs);
  return write(volume, nodeId ? { ...next, chain: newChain(volume, nodeId, next.claim.term, nowMs) } : next);
}

function planClaim(view: StoreView, volume: Logged, nowMs: number): Plan {
  const transition = nextClaimOf(view, volume, nowMs);
  if (transition === undefined) return EMPTY_PLAN;
  return 'claim' in transition
    ? write(volume, { ...volume.log, claim: transition.claim })
    : waitUntil(transition.dueMs);
}

/** Drops the field when the label or the data is gone, and the nodes have removed what they had for it. */
function planEnd(view: StoreView, { log, ...volume }: Logged): Plan {
  const isUnwanted = settingsOfVolume(view, volume).database === undefined;
  const isClean = volume.data === undefined || (isUnwanted && isReleased(log) && log.source?.isClean);
  return isClean && log.copies.length === 0 ? { changes: [put(volume)] } : EMPTY_PLAN;
}

function write(volume: Volume, log: DatabaseLog): Plan {
  return { changes: [put({ ...volume, log })] };
}
