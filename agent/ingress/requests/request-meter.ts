import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { latencyBucketOf, type ServiceRequests } from '#proto/types/ingress/measured-requests.ts';
import { isCutByTask } from './cause.ts';
import type { RequestLine } from './log-line.ts';

interface TaskCounts {
  readonly taskId: TaskId;
  requests: number;
  serverErrors: number;
  readonly latencies: number[];
}

/** Counts the requests of each task for the leader. */
export class RequestMeter {
  #services = new Map<ServiceId, Map<string, TaskCounts>>();
  /** The services for which a request has waited. */
  #awaited = new Set<ServiceId>();

  /** Requests that HAProxy has answered by itself are not counted: a client that is refused must not keep a service running. */
  count(serviceId: ServiceId, request: RequestLine): void {
    const { taskId, failedTaskId, status = 0 } = request;
    if (failedTaskId !== '') this.#countFailure(serviceId, failedTaskId);
    if (taskId === '') return;
    const counts = this.#countsOf(serviceId, taskId);
    counts.requests++;
    if (status >= 500 || isCutByTask(request)) counts.serverErrors++;
    const taskMs = waitedMs(request);
    if (taskMs === undefined) return;
    const bucket = latencyBucketOf(taskMs);
    while (counts.latencies.length <= bucket) counts.latencies.push(0);
    counts.latencies[bucket] = (counts.latencies[bucket] ?? 0) + 1;
  }

  countHeld(serviceId: ServiceId): void {
    this.#awaited.add(serviceId);
  }

  /** Returns the requests since the last call. `open` has the requests of each service that have not ended. */
  take(open: ReadonlyMap<ServiceId, number>): ServiceRequests[] {
    const [services, awaited] = [this.#services, this.#awaited];
    [this.#services, this.#awaited] = [new Map(), new Set()];
    const busy = [...open].filter(([, count]) => count > 0).map(([id]) => id);
    return [...new Set([...services.keys(), ...awaited, ...busy])].map((serviceId) => ({
      serviceId,
      // A held request has reached no backend yet.
      open: Math.max(open.get(serviceId) ?? 0, Number(awaited.has(serviceId))),
      tasks: [...(services.get(serviceId)?.values() ?? [])],
    }));
  }

  #countFailure(serviceId: ServiceId, taskId: string): void {
    const counts = this.#countsOf(serviceId, taskId);
    counts.requests++;
    counts.serverErrors++;
  }

  #countsOf(serviceId: ServiceId, taskId: string): TaskCounts {
    const known = this.#services.get(serviceId)?.get(taskId);
    if (known !== undefined) return known;
    const counts = { taskId: taskId as TaskId, requests: 0, serverErrors: 0, latencies: [] };
    this.#services.set(
      serviceId,
      (this.#services.get(serviceId) ?? new Map<string, TaskCounts>()).set(taskId, counts),
    );
    return counts;
  }
}

/** The client has left (C) or the timeout has passed (s) after the request reached the task: phase H, or D with HTTP/2. */
const UNANSWERED = /^[Cs][HD]/;

/** A task that never answers has taken at least as long as the request lasted. */
function waitedMs({ taskMs, termination, durationMs }: RequestLine): number | undefined {
  return taskMs ?? (UNANSWERED.test(termination) ? durationMs : undefined);
}
