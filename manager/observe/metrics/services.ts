import type { Labels, Metrics } from '#proto/base/metrics.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { TaskState } from '#proto/types/states.ts';
import { endedAtMs } from '#scheduler/slots.ts';
import { healthOf } from '../../orchestrator/explain/service-health.ts';
import { taskCounts } from '../../orchestrator/explain/task-counts.ts';
import { resultOfRun } from '../../orchestrator/jobs.ts';
import { currentUpdateOf, ServiceState } from '../../orchestrator/service-state.ts';
import type { StoreView } from '../../store/view.ts';
import { serviceSubject } from '../status/problems/context.ts';
import type { Series } from './series.ts';

const SERVICE_LABELS = ['service', 'stack', 'project'];
const SERVICE_STATE_LABELS = ['service', 'stack', 'project', 'state'];

/** Returns the series of the tasks, states and results of services. */
export function serviceSeries(metrics: Metrics): Series {
  const own = {
    desired: metrics.gauge(
      'shoal_service_desired_tasks',
      'Tasks that a service should run; for a job, at most at once',
      SERVICE_LABELS,
    ),
    running: metrics.gauge(
      'shoal_service_running_tasks',
      'Tasks of a service that run on ready nodes',
      SERVICE_LABELS,
    ),
    state: metrics.gauge(
      'shoal_service_state',
      '1 for the [state of a service](../guides/status.md#states-of-services)',
      SERVICE_STATE_LABELS,
    ),
    update: metrics.gauge(
      'shoal_service_update_state',
      '1 for the state of the last update, as in `docker service inspect`; absent without one',
      SERVICE_STATE_LABELS,
    ),
    success: metrics.gauge(
      'shoal_job_last_success_timestamp_seconds',
      'End of the last completed run of a job; 0 if all recorded runs have failed, absent before one has ended',
      SERVICE_LABELS,
    ),
  };
  return {
    metrics: own,
    fill({ view, problems }) {
      const byService = Map.groupBy(problems, ({ subject }) => subject.type === 'service' && subject.name);
      for (const [service, labels] of labelledServices(view)) {
        const counts = taskCounts(view, view.nodes, service);
        own.desired.set(counts.desired, labels);
        own.running.set(counts.running, labels);
        own.state.set(1, {
          ...labels,
          state: healthOf(view, service, counts, byService.get(service.spec.name) ?? []),
        });
        const update = currentUpdateOf(service);
        if (update) own.update.set(1, { ...labels, state: update.state });
        const successMs = lastSuccessMs(view, service);
        if (successMs !== undefined) own.success.set(successMs / 1_000, labels);
      }
    },
  };
}

/** Returns the series of the load and the restarts of services. */
export function serviceLoadSeries(metrics: Metrics): Series {
  const own = {
    restarts: metrics.counter(
      'shoal_service_restarts_total',
      'Tasks of a service that have ended by themselves under this leader, without the completed ones of jobs',
      SERVICE_LABELS,
    ),
    cpus: metrics.gauge('shoal_service_cpus', 'Cores that the tasks of a service use', SERVICE_LABELS),
    memory: metrics.gauge(
      'shoal_service_memory_bytes',
      'Memory that the tasks of a service use',
      SERVICE_LABELS,
    ),
    received: metrics.gauge(
      'shoal_service_received_bytes_per_second',
      'Network traffic to the tasks of a service',
      SERVICE_LABELS,
    ),
    sent: metrics.gauge(
      'shoal_service_sent_bytes_per_second',
      'Network traffic from the tasks of a service',
      SERVICE_LABELS,
    ),
  };
  return {
    metrics: own,
    fill({ view, load }) {
      for (const [{ id }, labels] of labelledServices(view)) {
        const { milliCpus, memoryKib, receivedBytes, sentBytes } = load?.samples.get(id) ?? {};
        own.restarts.inc(load?.restarts.get(id) ?? 0, labels);
        if (milliCpus !== undefined) own.cpus.set(milliCpus / 1_000, labels);
        if (memoryKib !== undefined) own.memory.set(memoryKib * 1_024, labels);
        if (receivedBytes !== undefined) own.received.set(receivedBytes, labels);
        if (sentBytes !== undefined) own.sent.set(sentBytes, labels);
      }
    },
  };
}

/** One-off tasks are left out: each has a new name, which would be a new series. */
function labelledServices(view: StoreView): [Service, Labels][] {
  return [...view.services.all()]
    .filter(({ pendingDelete, spec }) => !pendingDelete && !isOneOff(spec))
    .map((service) => {
      const { name, stack = '', project = '' } = serviceSubject(view, service);
      return [service, { service: name, stack, project }];
    });
}

/** Returns 0 rather than nothing after failures, so that an alert on the age of the last success goes on. */
function lastSuccessMs(view: StoreView, service: Service): number | undefined {
  if (!isJob(service.spec.mode)) return undefined;
  if (isScheduled(service.spec)) {
    const ended = service.schedule?.runs.filter(({ result }) => result !== undefined) ?? [];
    if (ended.length === 0) return undefined;
    return ended.findLast(({ result }) => result === 'completed')?.endedAtMs ?? 0;
  }
  const result = resultOfRun(new ServiceState(view, service), 0);
  if (result !== 'completed') return result && 0;
  const completed = view.tasks.lazyByService(service.id).filter(({ state }) => state === TaskState.Complete);
  return completed.reduce((lastMs, { task }) => Math.max(lastMs, endedAtMs(task)), 0) || undefined;
}
