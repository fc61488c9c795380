import { wholeCluster } from '#manager/leader/pending-work.ts';
import { UsageCounters } from '#manager/leader/usage-counters.ts';
import type { ReplicatedStore } from '#manager/store/store.ts';
import { messageOf } from '#proto/base/errors.ts';
import { checkSkippedSlots } from './skipped-slots.ts';
import { checkUsageCounters } from './usage-counters.ts';

/** Checking after every entry would take longer than the rest of a history. */
const CHECK_EVERY_ENTRIES = 16;

/** Follows a store as a leader does, and regularly compares the leader's shortcuts with the plain computation. */
export function watchLeaderShortcuts(store: ReplicatedStore, violate: (violation: string) => void): void {
  const usage = new UsageCounters((id, version) => store.view().revision(id, version));
  while (usage.countSome(store.view()));
  store.subscribe((batch) => {
    usage.record(batch);
    if (batch.version % CHECK_EVERY_ENTRIES > 0) return;
    const context = { nowMs: Math.floor(store.clock.wallMs()), scope: wholeCluster(store.view()), usage };
    try {
      checkUsageCounters(usage, store.view());
      checkSkippedSlots(() => store.draft(), context);
    } catch (error) {
      violate(`a shortcut of the leader differs from the plain computation: ${messageOf(error)}`);
    }
  });
}
