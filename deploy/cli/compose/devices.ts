import type { Compose as Json } from './json.ts';
import type { ComposeDevice, ComposeDeviceRequest } from './model.ts';
import type { ServiceContext } from './project.ts';
import { readInteger } from './values.ts';

/** The kinds of CDI devices, by the `driver` of a request. */
const GPU_KINDS = new Map([
  ['nvidia', 'nvidia.com/gpu'],
  ['amd', 'amd.com/gpu'],
]);
const GPUS_MAX = 64;
const PLAIN_RUNTIMES = ['runc', 'crun', 'io.containerd.runc.v2'];

/** Returns `Devices` of a ContainerSpec. GPUs are among them, by their CDI names. */
export function devicesOf(context: ServiceContext): Json[] {
  const { devices = [], gpus = [], deploy } = context.service;
  const reserved = deploy?.resources?.reservations?.devices ?? [];
  const requested = [
    ...gpus.flatMap((request) => cdiNamesOf(context, 'gpus', request)),
    ...reserved.flatMap((request) => cdiNamesOf(context, 'deploy.resources.reservations.devices', request)),
  ];
  const ofRuntime = cdiNamesOfRuntime(context);
  const names = new Set(requested.length > 0 ? requested : ofRuntime);
  return [...devices.map(longFormOf), ...[...names].map((source) => ({ source }))].map(deviceOf);
}

function longFormOf(device: string | ComposeDevice): ComposeDevice {
  if (typeof device !== 'string') return device;
  if (!device.startsWith('/')) return { source: device };
  const [source, second, permissions] = device.split(':');
  return second?.startsWith('/') ? { source, target: second, permissions } : { source, permissions: second };
}

function deviceOf({ source, target = source, permissions = 'rwm' }: ComposeDevice): Json {
  return { PathOnHost: source, PathInContainer: target, CgroupPermissions: permissions };
}

function cdiNamesOf(context: ServiceContext, key: string, request: ComposeDeviceRequest): readonly string[] {
  const { capabilities = [], device_ids: ids = [] } = request;
  const { driver = capabilities.includes('amd') ? 'amd' : 'nvidia' } = request;
  if (driver === 'cdi') return ids;
  const kind = GPU_KINDS.get(driver);
  const count = readInteger(context, `${key}.count`, request.count) ?? -1;
  if (kind === undefined || capabilities.includes('tpu'))
    context.refuse(key, 'expected GPUs of the driver nvidia, amd or cdi: name other devices under `devices`');
  else if (count > GPUS_MAX)
    context.refuse(`${key}.count`, `expected at most ${GPUS_MAX} or all, found ${count}`);
  else if (ids.length > 0) return ids.map((id) => `${kind}=${id}`);
  else
    return count < 0 ? [`${kind}=all`] : Array.from({ length: count }, (_item, index) => `${kind}=${index}`);
  return [];
}

/** The runtime `nvidia` gives a container the GPUs that a variable names. Images of CUDA set it to `all`. */
function cdiNamesOfRuntime(context: ServiceContext): readonly string[] {
  const { runtime, environment } = context.service;
  if (runtime === undefined || PLAIN_RUNTIMES.includes(runtime)) return [];
  if (runtime !== 'nvidia') {
    context.refuse('runtime', `expected runc, crun or nvidia, found ${runtime}: nodes have no other runtime`);
    return [];
  }
  const visible = environment?.['NVIDIA_VISIBLE_DEVICES'] ?? 'all';
  if (['', 'none', 'void'].includes(visible)) return [];
  return cdiNamesOf(context, 'runtime', { device_ids: visible.split(',').map((id) => id.trim()) });
}
