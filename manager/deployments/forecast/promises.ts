import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { countedUsage } from '../../leader/usage-counters.ts';
import { type BrokenPromise, brokenPromises, promiseOf } from '../../orchestrator/volumes/promises/judge.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns a warning for each volume whose `on-node-loss` a change breaks beyond the next standby copy or backup. */
export async function promiseWarnings(
  before: StoreView,
  after: StoreView,
  nowMs: number,
  isShown: (volume: string) => boolean = () => true,
): Promise<string[]> {
  // The check of a service's spec warns of its network.
  const broken = (await lastingIn(after, nowMs)).filter(
    ({ kind, volume }) => kind !== 'network' && isShown(volume),
  );
  if (broken.length === 0) return [];
  const known = new Map((await lastingIn(before, nowMs)).map(({ volume, kind }) => [volume, kind]));
  return broken
    .filter(({ volume, kind }) => known.get(volume) !== kind)
    .map(({ summary, cause }) => `${summary}: ${cause}`);
}

async function lastingIn(view: StoreView, nowMs: number): Promise<BrokenPromise[]> {
  if (!Iterator.from(view.volumes.all()).some((volume) => promiseOf(view, volume))) return [];
  const search = brokenPromises(view, { usage: await countedUsage(view), nowMs });
  for (let step = search.next(); ; step = search.next()) {
    if (step.done) return step.value.filter(({ isPassing }) => !isPassing);
    await yieldToEventLoop();
  }
}
