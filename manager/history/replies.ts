import type { Idleness } from '../status/service-health.ts';

import type { Sample } from './sample.ts';

/** The load of a service or a node in some time. An absent value is unknown. */
export interface LoadView {
  /** The time that was measured. */
  readonly Seconds?: number;
  readonly Tasks?: number;
  /** 100 is one core. */
  readonly CPUPercent?: number;
  /** The highest measurement, of 10 seconds. */
  readonly CPUPercentMax?: number;
  readonly MemoryBytes?: number;
  readonly MemoryBytesMax?: number;
  readonly ReceivedBytesPerSecond?: number;
  readonly SentBytesPerSecond?: number;
  readonly Restarts?: number;
  readonly Requests?: number;
  readonly RequestsPerSecond?: number;
  readonly Errors?: number;
  readonly LatencyMs?: number;
  readonly LatencyP95Ms?: number;
  /** These four are those of nodes. */
  readonly Cores?: number;
  readonly MemoryTotalBytes?: number;
  readonly DiskBytes?: number;
  readonly DiskTotalBytes?: number;
}

/** The reply of GET /shoal/load. Both lists begin with the highest use of processors. */
export interface ClusterLoadView {
  /** Absent until a new leader has heard the nodes. */
  readonly At?: string;
  readonly Services: readonly (NamedLoad & {
    readonly Project: string;
    readonly DesiredTasks: number;
    readonly Idle?: Idleness;
  })[];
  readonly Nodes: readonly (NamedLoad & { readonly State: string })[];
}

interface NamedLoad extends LoadView {
  readonly ID: string;
  readonly Name: string;
}

/** The reply of GET /shoal/history/…. */
export interface ChartView {
  readonly ID: string;
  readonly Name: string;
  readonly Removed: boolean;
  /** The range that the points cover. */
  readonly Since: string;
  readonly Until: string;
  readonly StepSeconds: number;
  /** Present if less than the requested range is kept. */
  readonly Warning?: string;
  /** The load in the whole range. */
  readonly Summary: LoadView;
  /** One for each step. In a gap it has only the time. */
  readonly Points: readonly (LoadView & { readonly At: string })[];
}

export function loadView(sample: Sample): LoadView {
  const { seconds, requests } = sample;
  const view: Record<keyof LoadView, number | undefined> = {
    Seconds: seconds,
    Tasks: scaled(sample.tasks, 1, 1),
    CPUPercent: scaled(sample.milliCpus, 0.1, 1),
    CPUPercentMax: scaled(sample.milliCpusMax, 0.1, 1),
    MemoryBytes: scaled(sample.memoryKib, 1_024),
    MemoryBytesMax: scaled(sample.memoryKibMax, 1_024),
    ReceivedBytesPerSecond: scaled(sample.receivedBytes, 1),
    SentBytesPerSecond: scaled(sample.sentBytes, 1),
    Restarts: sample.restarts,
    Requests: requests,
    RequestsPerSecond: seconds ? scaled(requests, 1 / seconds, 3) : undefined,
    Errors: sample.errors,
    LatencyMs: scaled(sample.latencyUs, 0.001, 1),
    LatencyP95Ms: scaled(sample.latencyP95Us, 0.001, 1),
    Cores: scaled(sample.milliCpusTotal, 0.001),
    MemoryTotalBytes: scaled(sample.memoryTotalKib, 1_024),
    DiskBytes: scaled(sample.diskMib, 2 ** 20),
    DiskTotalBytes: scaled(sample.diskTotalMib, 2 ** 20),
  };
  return Object.fromEntries(Object.entries(view).filter(([, value]) => value !== undefined));
}

function scaled(value: number | undefined, factor: number, digits = 0): number | undefined {
  return value === undefined ? undefined : Math.round(value * factor * 10 ** digits) / 10 ** digits;
}
