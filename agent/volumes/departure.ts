import type { Clock } from '#proto/base/clock.ts';
import type { ConditionReporter } from '#proto/base/conditions.ts';
import { MINUTE_MS } from '#proto/base/duration.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { Absence } from '#proto/types/conditions.ts';
import { ANNOUNCEMENTS } from '#proto/types/conditions.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { Departure } from '#proto/types/volumes/assigned.ts';
import type { Leases } from './leases.ts';

export interface DepartureModules {
  readonly assigned: () => Pick<NodeAssignments, 'volumes'>;
  /** On a manager, returns the settings of all volumes: its absence may cost the quorum. */
  readonly managedSettings?: () => readonly LabelMap[];
  readonly conditions: ConditionReporter;
  readonly leases: Pick<Leases, 'hasFences'>;
  /** Calls `Volumes.MayDepart` of a manager. */
  readonly ask: (signal: AbortSignal) => Promise<Departure>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Longer than an election takes, and shorter than the lease that the node may have to live on. */
const ANSWER_MS_MAX = 15_000;
/** Within the time that shoal-shutdown.service has. */
const MOVES_MS_MAX = 5 * MINUTE_MS;
const POLL_MS = 500;

/**
 * Announces an absence, if the leader could otherwise replace data by an older copy, or commits could stall.
 * Resolves when the data has moved or that
 * is held back, or when the managers do not answer. Never rejects.
 */
export async function announceAbsence(absence: Absence, modules: DepartureModules): Promise<void> {
  const { assigned, conditions, leases, log } = modules;
  // Also for data that waits: the managers then advise no restore over it.
  if (
    absence === 'LeavingSwarm' &&
    assigned()
      .volumes.values()
      .some(({ data }) => data)
  )
    conditions.set(absence, ANNOUNCEMENTS[absence]);
  const own = assigned()
    .volumes.values()
    .map(({ settings }) => settings);
  if (!leases.hasFences && ![...own, ...(modules.managedSettings?.() ?? [])].some(needsNotice)) return;
  conditions.set(absence, ANNOUNCEMENTS[absence]);
  const reason = await untilPrepared(modules);
  if (reason !== undefined) log.warn('this node goes before its volumes are prepared for that', { reason });
}

function needsNotice(settings: LabelMap): boolean {
  const { onNodeLoss, database } = volumeSettingsOf({ labels: settings });
  return database !== undefined || onNodeLoss === 'standby' || onNodeLoss === 'restore';
}

/** Returns why it has given up. */
async function untilPrepared({ ask, leases, clock }: DepartureModules): Promise<string | undefined> {
  const lastMs = clock.monotonicMs() + MOVES_MS_MAX;
  let untilMs = clock.monotonicMs() + ANSWER_MS_MAX;
  let reason = 'the leader has not noted the absence';
  while (clock.monotonicMs() < untilMs) {
    const late = new AbortController();
    const cancel = clock.timer(untilMs - clock.monotonicMs(), () =>
      late.abort(new Error('no manager responds')),
    );
    const answer = await ask(late.signal)
      .catch((error: unknown) => ({ error }))
      .finally(cancel);
    // Also after the last answer: this daemon's manager may have yet to tell other nodes that their leases have ended.
    await clock.sleep(POLL_MS);
    if ('error' in answer) reason = messageOf(answer.error);
    else if (answer.isMoving) {
      reason = 'a move has not ended in time';
      untilMs = Math.min(lastMs, clock.monotonicMs() + ANSWER_MS_MAX);
    } else if (answer.isNoted && !leases.hasFences) return undefined;
  }
  return reason;
}
