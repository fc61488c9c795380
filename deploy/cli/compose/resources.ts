import { given, type Compose as Json } from './json.ts';
import type { ServiceContext } from './project.ts';
import { readBytes, readInteger, readNanoCpus } from './values.ts';

const LIMITS = 'deploy.resources.limits';
const RESERVATIONS = 'deploy.resources.reservations';
/** The kernel's default for `cpu_period`, in microseconds. */
const CPU_PERIOD_DEFAULT = 100_000;

/** Returns `Resources` of a task. Compose has refused keys of the service that contradict those of `deploy`. */
export function resourcesOf(context: ServiceContext): Json {
  const { service } = context;
  const { cpus, memory, pids } = service.deploy?.resources?.limits ?? {};
  const MemoryBytes = positive(
    readBytes(context, `${LIMITS}.memory`, memory) ?? readBytes(context, 'mem_limit', service.mem_limit),
  );
  const NanoCPUs =
    readNanoCpus(context, `${LIMITS}.cpus`, cpus) ??
    readNanoCpus(context, 'cpus', service.cpus) ??
    quotaOf(context);
  const Pids =
    readInteger(context, `${LIMITS}.pids`, pids) ?? readInteger(context, 'pids_limit', service.pids_limit);
  return {
    Limits: given({ NanoCPUs, MemoryBytes, Pids }),
    Reservations: reservationsOf(context),
    SwapBytes: swapOf(context, MemoryBytes),
    MemorySwappiness: readInteger(context, 'mem_swappiness', service.mem_swappiness),
  };
}

function positive(value: number | undefined): number | undefined {
  return value !== undefined && value > 0 ? value : undefined;
}

function quotaOf(context: ServiceContext): number | undefined {
  const quota = positive(readInteger(context, 'cpu_quota', context.service.cpu_quota));
  const period = positive(readInteger(context, 'cpu_period', context.service.cpu_period));
  return quota && Math.round((quota / (period ?? CPU_PERIOD_DEFAULT)) * 1e9);
}

function reservationsOf(context: ServiceContext): Json | undefined {
  const { deploy, mem_reservation } = context.service;
  const { cpus, memory, generic_resources } = deploy?.resources?.reservations ?? {};
  return given({
    NanoCPUs: readNanoCpus(context, `${RESERVATIONS}.cpus`, cpus),
    MemoryBytes:
      readBytes(context, `${RESERVATIONS}.memory`, memory) ??
      readBytes(context, 'mem_reservation', mem_reservation),
    GenericResources: generic_resources?.map(({ discrete_resource_spec: { kind, value } = {} }) => ({
      DiscreteResourceSpec: {
        Kind: kind,
        Value: readInteger(context, `${RESERVATIONS}.generic_resources`, value),
      },
    })),
  });
}

/** `memswap_limit` counts memory and swap together, `SwapBytes` only swap. */
function swapOf(context: ServiceContext, memoryBytes: number | undefined): number | undefined {
  const total = readBytes(context, 'memswap_limit', context.service.memswap_limit);
  if (total === -1) return memoryBytes && -1;
  if (!total) return undefined;
  if (memoryBytes !== undefined && total >= memoryBytes) return total - memoryBytes;
  context.refuse('memswap_limit', 'counts memory and swap together: set a `mem_limit` that is not larger');
  return undefined;
}
