import type { Clock } from '#proto/base/clock.ts';
import type { Labels, Metrics } from '#proto/base/metrics.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { Consensus } from '../../consensus/consensus.ts';
import type { Store } from '../../store/view.ts';
import type { History } from '../history/history.ts';
import type { ProblemContext } from '../status/problems/context.ts';
import { findProblems } from '../status/problems/find.ts';
import { nodeLoadSeries, nodeSeries } from './nodes.ts';
import type { Series } from './series.ts';
import { serviceLoadSeries, serviceSeries } from './services.ts';

export interface LeaderMetricsModules extends Pick<ProblemContext, 'requests' | 'imageChecks'> {
  readonly store: Pick<Store, 'view'> & { readonly clock: Pick<Clock, 'wallMs'> };
  readonly consensus: Pick<Consensus, 'leadership'>;
  readonly history: Pick<History, 'current'>;
  readonly metrics: Metrics;
}

const PROBLEM_LABELS = ['kind', 'level', 'type', 'subject', 'stack', 'project', 'effect'];

/**
 * Exports the series of services, nodes, backups and problems, computed at each scrape. Only the leader has them, so a sum
 * over all managers counts nothing twice.
 */
export function observeAsLeader({
  store,
  consensus,
  history,
  requests,
  imageChecks,
  metrics,
}: LeaderMetricsModules): Disposable {
  const all = [serviceSeries, serviceLoadSeries, nodeSeries, nodeLoadSeries, backupSeries, problemSeries].map(
    (open) => open(metrics),
  );
  const reset = (): void => {
    for (const metric of all.flatMap((series) => Object.values(series.metrics))) metric.reset?.();
  };
  const stack = new DisposableStack();
  stack.defer(reset);
  stack.defer(
    metrics.onScrape(() => {
      reset();
      if (!consensus.leadership().leading) return;
      const view = store.view();
      const problems = findProblems({ view, nowMs: store.clock.wallMs(), requests, imageChecks });
      const facts = { view, problems, load: history.current() };
      for (const series of all) series.fill(facts);
    }),
  );
  return stack;
}

function backupSeries(metrics: Metrics): Series {
  const volumes = metrics.gauge(
    'shoal_volume_backup_last_success_timestamp_seconds',
    'Time of the last good backup of a volume; absent before the first',
    ['volume', 'project'],
  );
  const managers = metrics.gauge(
    'shoal_managers_backup_last_success_timestamp_seconds',
    'Time of the last good backup of the managers; absent before the first',
    ['type'],
  );
  return {
    metrics: { volumes, managers },
    fill({ view }) {
      for (const { id: volume, lastBackup } of view.volumes.all())
        if (lastBackup && !lastBackup.isMissing)
          volumes.set(lastBackup.atMs / 1_000, { volume, project: projectOfName(view, 'volume', volume) });
      const last = view.cluster?.backup?.last;
      // Without a label, a gauge that was emptied would read 0 on the other managers.
      if (last && !last.isMissing) managers.set(last.atMs / 1_000, { type: 'cluster' });
    },
  };
}

function problemSeries(metrics: Metrics): Series {
  const gauge = metrics.gauge(
    'shoal_problem',
    '1 for each [problem](../guides/status.md#problems). `effect` is `true` if a lost node causes it',
    PROBLEM_LABELS,
  );
  return {
    metrics: { gauge },
    fill({ problems }) {
      for (const problem of problems) gauge.set(1, labelsOf(problem));
    },
  };
}

function labelsOf({ kind, level, subject, causedBy }: Problem): Labels {
  const { type, name, stack = '', project = '' } = subject;
  return { kind, level, type, subject: name, stack, project, effect: String(causedBy !== undefined) };
}
