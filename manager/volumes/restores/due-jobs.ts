import type { RestorePlan } from '#proto/api/restores.ts';
import { rewindsOf } from '#proto/types/volumes/replacements.ts';
import type { Replacement, Volume } from '#proto/types/volumes/volume.ts';
import { lostRunOf } from '../../orchestrator/due-jobs/due.ts';
import { ServiceState } from '../../orchestrator/service-state.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the jobs that wait for a deployment if volumes go back to these times, which are keyed by their names. */
export function dueJobsAfter(
  view: StoreView,
  times: ReadonlyMap<string, number>,
): Pick<RestorePlan, 'DueJobs'> {
  const planned = ({ id, data }: Volume): Replacement | undefined => {
    const asOfMs = times.get(id);
    if (asOfMs === undefined) return undefined;
    const earlier = rewindsOf(data?.replacement);
    const isAutomatic = data?.isUnconfirmed === true;
    return { kind: 'restore', operationId: 0, atMs: Number.POSITIVE_INFINITY, asOfMs, earlier, isAutomatic };
  };
  const due = [...view.services.all()].filter(
    (service) => lostRunOf(new ServiceState(view, service), planned)?.isRepeatedAtOnce === false,
  );
  return due.length === 0 ? {} : { DueJobs: due.map(({ spec }) => spec.name).sort() };
}
