import type { Clock } from '#proto/base/clock.ts';
import { swarmSettingsOf } from '#proto/types/settings/read.ts';
import type { Duty } from '../../leader/duty.ts';
import type { Store } from '../../store/view.ts';
import { type TagUse, tagUsesOf } from '../history/tag-uses.ts';
import type { ImageChecks } from './checks.ts';

const DAY_MS = 24 * 3_600_000;
/** Until the services with a failed lookup are checked again. */
const RETRY_MS = 3_600_000;

interface Modules {
  readonly store: Pick<Store, 'view'>;
  readonly clock: Pick<Clock, 'monotonicMs'>;
  readonly imageChecks: Pick<ImageChecks, 'of' | 'check'>;
}

/** Returns the daily check of all tags. A new leader begins with a check, because it has no verdicts. */
export function dailyImageCheck({ store, clock, imageChecks }: Modules, signal: AbortSignal): Duty {
  /** Monotonic. */
  let [allAtMs, retryAtMs] = [Number.NEGATIVE_INFINITY, Number.NEGATIVE_INFINITY];
  const hasFailed = (uses: readonly TagUse[]): boolean => uses.some((use) => imageChecks.of(use)?.mayPass);
  const iterate = async (): Promise<void> => {
    const [view, nowMs] = [store.view(), clock.monotonicMs()];
    if (swarmSettingsOf(view.cluster?.spec).imageCheck !== 'daily' || nowMs < Math.min(allAtMs, retryAtMs))
      return;
    const all = [...view.services.all()].map((service) => tagUsesOf(view, service));
    const due = nowMs >= allAtMs ? all : all.filter(hasFailed);
    if (nowMs >= allAtMs) allAtMs = nowMs + DAY_MS;
    retryAtMs = nowMs + RETRY_MS;
    await imageChecks.check(due.flat(), new Map(), signal);
  };
  return { name: 'image-check', tables: ['cluster'], iterate };
}
