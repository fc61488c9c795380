import type { Random } from '#proto/base/random.ts';
import type { SimGroup } from '../group/group.ts';
import type { SimManager } from '../group/manager.ts';

/** From Europe to Singapore, and to Australia. */
const ROUND_TRIP_MS = { min: 200, max: 330 };
/** Time in which the managers adapt to the distance. */
const ADAPTS_MS = 4_000;
/** A read on a follower takes two round trips; the rest is for the delays of the network near each manager. */
const READ_ROUND_TRIPS_MAX = 2.5;
const REPLACED_WITHIN_MS = 5_000;

/**
 * Moves the managers of a healthy group far apart. It must then keep its leader, answer reads on every manager, and replace
 * a leader that falls silent.
 */
export async function checkDistantGroup(group: SimGroup, random: Random): Promise<void> {
  const { time, network, checker } = group;
  const roundTripMs = ROUND_TRIP_MS.min + random.next() * (ROUND_TRIP_MS.max - ROUND_TRIP_MS.min);
  group.note(`round trips take ${roundTripMs.toFixed(0)} ms`);
  network.opts = { ...network.opts, delayMsMax: network.opts.delayMsMin };
  for (const { raftAddr } of group.managers) network.moveAway(raftAddr, roundTripMs / 4);
  await time.run(time.nowMs + ADAPTS_MS);
  const leader = group.leader();
  if (leader === undefined) return checker.violate('distance: no manager leads');
  const { term } = leader;
  await checkReads(group, roundTripMs * READ_ROUND_TRIPS_MAX);
  if (group.leader()?.term !== term) checker.violate(`distance: ${leader.name} does not stay the leader`);
  if (group.voters().length >= 3) await checkFailover(group, leader);
}

async function checkReads(group: SimGroup, withinMs: number): Promise<void> {
  const voters = group.voters();
  const waiting = new Set(group.managers.filter(({ raftId }) => voters.some((one) => one.raftId === raftId)));
  for (const manager of waiting)
    manager
      .ask((life) => life.store?.readBarrier(), 0)
      .then(
        () => waiting.delete(manager),
        () => undefined,
      );
  await group.until(() => waiting.size === 0, 'all distant managers have answered a read', withinMs);
}

async function checkFailover(group: SimGroup, leader: SimManager): Promise<void> {
  group.end(leader, true);
  await group.until(() => group.leader() !== undefined, 'a distant manager leads', REPLACED_WITHIN_MS);
}
