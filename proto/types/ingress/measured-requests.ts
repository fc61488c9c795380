import type { ServiceId, TaskId } from '../ids.ts';

/** Ingress nodes report their requests at this interval. */
export const REQUESTS_EVERY_MS = 5_000;

/** The requests of one ingress node since its previous measurement. */
export interface MeasuredRequests {
  /** Counts the measurements of a daemon from 1. A gap tells the leader that it has missed requests. */
  readonly serial: number;
  /** The time that the measurement covers. */
  readonly periodMs: number;
  /** Only the services that had a request in this time, or have an open one. */
  readonly services: readonly ServiceRequests[];
}

export interface ServiceRequests {
  readonly serviceId: ServiceId;
  /** Requests, WebSockets and TLS connections that are open at the end of the period, including held requests. */
  readonly open: number;
  /** Only the tasks that had a request. */
  readonly tasks: readonly TaskRequests[];
}

export interface TaskRequests extends RequestCounts {
  readonly taskId: TaskId;
}

/** Requests that were sent to a task and have ended. */
export interface RequestCounts {
  readonly requests: number;
  /** Requests with a status from 500, from the task or from HAProxy in its place, and those that the task left without a whole answer. */
  readonly serverErrors: number;
  /** The number of answers in each bucket of `latencyBucketOf`. Missing buckets at the end are empty. */
  readonly latencies: readonly number[];
}

export type ErrorCounts = Pick<RequestCounts, 'requests' | 'serverErrors'>;

/** With four buckets for each doubling, a bucket's limit is at most 19 % above the latencies in it. */
const BUCKETS_PER_DOUBLING = 4;
/** The last bucket begins at about two minutes. */
export const LATENCY_BUCKETS = 70;

/** Returns the bucket for the time from sending a request to a task until the headers of its answer. */
export function latencyBucketOf(ms: number): number {
  return Math.min(Math.ceil(BUCKETS_PER_DOUBLING * Math.log2(Math.max(1, ms))), LATENCY_BUCKETS - 1);
}

/** Returns the highest latency in a bucket. */
export function bucketLimitMs(bucket: number): number {
  return 2 ** (bucket / BUCKETS_PER_DOUBLING);
}
