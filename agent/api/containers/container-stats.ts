import { invalid } from '#proto/base/errors.ts';
import { type ApiRequest, boolQuery, json, type Reply, streamReply } from '#proto/http/types.ts';
import type { Container } from '../../core/containers/container.ts';
import { timestamp, ZERO_TIME } from '../../core/containers/record.ts';
import { type ContainerUsage, usageOf } from '../../core/execs/usage.ts';
import type { Engine } from '../../core/open-engine.ts';

const EVERY_MS = 1_000;
const OS_TYPE_SINCE_MINOR = 52;

interface Sample {
  readonly read: string;
  readonly usage: ContainerUsage | undefined;
}

type SampleView = (now: Sample, before: Sample | undefined) => Record<string, unknown>;

/** Handles GET /containers/{id}/stats: returns one sample, or one per second until the client disconnects. */
export async function stats(engine: Engine, { ref, query, signal, version }: ApiRequest): Promise<Reply> {
  const [isStream, isOneShot] = [boolQuery(query, 'stream', true), boolQuery(query, 'one-shot')];
  if (isStream && isOneShot) throw invalid('cannot have stream=true and one-shot=true');
  const container = engine.containers.find(ref);
  const view: SampleView = (now, before) => ({
    ...statsView(engine, container, now, before),
    ...(version.minor >= OS_TYPE_SINCE_MINOR && { os_type: 'linux' }),
  });
  if (isStream) return streamReply('application/json', samples(engine, container, view, signal));
  const first = sample(engine, container);
  if (isOneShot || first.usage === undefined) return json(view(first, undefined));
  await engine.modules.clock.sleep(EVERY_MS, signal);
  return json(view(sample(engine, container), first));
}

async function* samples(
  engine: Engine,
  container: Container,
  view: SampleView,
  signal: AbortSignal,
): AsyncGenerator<string> {
  const { containers, clock } = engine.modules;
  let before: Sample | undefined;
  while (!signal.aborted && containers.get(container.id)) {
    const now = sample(engine, container);
    yield `${JSON.stringify(view(now, before))}\n`;
    before = now;
    await clock.sleep(EVERY_MS, signal).catch(() => undefined);
  }
}

function sample({ modules }: Engine, container: Container): Sample {
  const usage = usageOf(modules, container);
  return { read: usage ? timestamp(modules.clock.wallMs()) : ZERO_TIME, usage };
}

function statsView(
  { modules: { machine } }: Engine,
  { id, name }: Container,
  now: Sample,
  before: Sample | undefined,
): Record<string, unknown> {
  const { usage } = now;
  const group = usage?.group;
  // cgroup v2 provides only `io_service_bytes_recursive`; the other blkio lists are null there.
  const none = group && machine.cgroupVersion === 1 ? [] : null;
  return {
    name: `/${name}`,
    id,
    read: now.read,
    preread: before?.read ?? ZERO_TIME,
    num_procs: 0,
    pids_stats: group ? group.pids : {},
    cpu_stats: cpuView(usage, machine.cpus),
    precpu_stats: cpuView(before?.usage, machine.cpus),
    memory_stats: group ? memoryView(group.memory, machine.memoryBytes) : {},
    blkio_stats: {
      io_service_bytes_recursive: group ? group.blockIo : null,
      io_serviced_recursive: none,
      io_queue_recursive: none,
      io_service_time_recursive: none,
      io_wait_time_recursive: none,
      io_merged_recursive: none,
      io_time_recursive: none,
      sectors_recursive: none,
    },
    storage_stats: {},
    ...(usage && Object.keys(usage.interfaces).length > 0 ? { networks: usage.interfaces } : {}),
  };
}

function cpuView(usage: ContainerUsage | undefined, cpus: number): Record<string, unknown> {
  const cpu = usage?.group.cpu;
  return {
    cpu_usage: {
      total_usage: cpu?.totalNs ?? 0,
      ...(cpu?.perCpuNs ? { percpu_usage: cpu.perCpuNs } : {}),
      usage_in_kernelmode: cpu?.kernelNs ?? 0,
      usage_in_usermode: cpu?.userNs ?? 0,
    },
    ...(usage ? { system_cpu_usage: usage.machineCpuNs, online_cpus: cpus } : {}),
    throttling_data: {
      periods: cpu?.periods ?? 0,
      throttled_periods: cpu?.throttledPeriods ?? 0,
      throttled_time: cpu?.throttledNs ?? 0,
    },
  };
}

function memoryView(
  memory: ContainerUsage['group']['memory'],
  machineBytes: number,
): Record<string, unknown> {
  return {
    usage: memory.usage,
    ...(memory.maxUsage === undefined ? {} : { max_usage: memory.maxUsage }),
    ...(memory.failures === undefined ? {} : { failcnt: memory.failures }),
    stats: memory.stats,
    limit: memory.limit || machineBytes,
  };
}
