import type { Counter, Gauge } from '#proto/base/metrics.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { StoreView } from '../../store/view.ts';
import type { CurrentLoad } from '../history/recorder.ts';

/** What the leader knows at a scrape. */
interface ScrapeFacts {
  readonly view: StoreView;
  readonly problems: readonly Problem[];
  readonly load: CurrentLoad | undefined;
}

/** Metrics that are emptied before each scrape, and filled on the leader. */
export interface Series {
  readonly metrics: Readonly<Record<string, Counter | Gauge>>;
  fill(facts: ScrapeFacts): void;
}
