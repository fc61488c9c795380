import type { LoadView } from '#proto/api/observing.ts';

import type { Sample } from './sample.ts';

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
