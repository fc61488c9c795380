import type { NodeId } from '../ids.ts';
import { settingsOf, volumeSettingsOf } from '../settings/read.ts';
import type { Mount, ServiceSpec } from '../specs.ts';
import { isLocalDriver, mountedKindOf, mountsNothing } from './driver-options.ts';

/* The folders of the host that a service mounts, and the node to which they tie it. */

/** What a node has at a path. `special`: a socket, a device or a pipe. */
export type HostPathContent = 'network' | 'special' | 'files' | 'empty' | 'missing';

export interface HostFolder {
  /** Absolute, without a slash at the end. */
  readonly path: string;
  readonly writes: boolean;
}

/** Every machine has its own of these, and they hold no data of a service. */
const OF_MACHINE = [
  ...['/dev', '/proc', '/sys', '/run', '/var/run', '/lib/modules', '/usr/lib/modules', '/tmp/.X11-unix'],
  ...['localtime', 'timezone', 'hosts', 'hostname', 'resolv.conf', 'machine-id'].map(
    (name) => `/etc/${name}`,
  ),
];

export function isWithin(path: string, folder: string): boolean {
  return path === folder || path.startsWith(`${folder}/`);
}

/** Returns the paths of the host that may hold data. One with a template differs by task, and is left out. */
export function hostFoldersOf({ task }: Pick<ServiceSpec, 'task'>): HostFolder[] {
  return hostFoldersIn(task.container.mounts ?? []);
}

export function hostFoldersIn(mounts: readonly Mount[]): HostFolder[] {
  return mounts.flatMap((mount) => {
    const given = hostPathOf(mount);
    if (!given?.startsWith('/') || given.includes('{{')) return [];
    const path = normalPath(given);
    const isOfMachine =
      path === '' || /\.sock(et)?$/.test(path) || OF_MACHINE.some((each) => isWithin(path, each));
    return isOfMachine ? [] : { path, writes: !mount.readOnly };
  });
}

/** A local volume with the option `bind` is a folder of the host, too. */
function hostPathOf({ type, source, volume }: Mount): string | undefined {
  if (type === 'bind') return source;
  const { name, options = {} } = volume?.driver ?? {};
  return isLocalDriver(name) && mountedKindOf(options) === 'bind' ? options['device'] : undefined;
}

/** A named volume that each node mounts from its own memory or disk. `path` is a text such as `volume shop_sockets`. */
export interface NodeVolume extends HostFolder {
  /** Its files do not last, so it only matters that its users run together. */
  readonly isInMemory: boolean;
}

const IN_MEMORY = ['/run', '/var/run', '/dev/shm'];

/** Returns the volumes with `driver_opts` that are neither remote nor host folders. */
export function nodeVolumesOf({ task }: Pick<ServiceSpec, 'task'>): NodeVolume[] {
  return (task.container.mounts ?? []).flatMap(({ source, readOnly, volume }) => {
    const { name, options = {} } = volume?.driver ?? {};
    if (!source || source.includes('{{') || !isLocalDriver(name) || mountsNothing(name, options)) return [];
    const [kind, device] = [mountedKindOf(options), normalPath(options['device'] ?? '')];
    const isInMemory =
      kind === 'memory' || (kind === 'bind' && IN_MEMORY.some((each) => isWithin(device, each)));
    const isOfNode = (isInMemory || kind === 'disk') && volumeSettingsOf(volume).follows;
    return isOfNode ? { path: `volume ${source}`, writes: !readOnly, isInMemory } : [];
  });
}

/** Returns everything that can tie a service to a node. */
export function nodeFoldersOf(spec: Pick<ServiceSpec, 'task'>): HostFolder[] {
  return [...hostFoldersOf(spec), ...nodeVolumesOf(spec)];
}

/** Returns the empty text for the root. */
export function normalPath(path: string): string {
  const parts: string[] = [];
  for (const part of path.split('/'))
    if (part === '..') parts.pop();
    else if (part !== '' && part !== '.') parts.push(part);
  return parts.map((part) => `/${part}`).join('');
}

export function tieConstraintOf(nodeId: NodeId): string {
  return `node.id==${nodeId}`;
}

/** Returns the node to which host folders tie a service. The constraint keeps its tasks there, and the label tells why. */
export function tiedNodeOf(spec: Pick<ServiceSpec, 'task' | 'labels'>): NodeId | undefined {
  const nodeId = settingsOf(spec).hostFolderNode as NodeId | undefined;
  if (nodeId === undefined || !spec.task.placement?.constraints?.includes(tieConstraintOf(nodeId)))
    return undefined;
  return nodeFoldersOf(spec).length > 0 ? nodeId : undefined;
}

/** Returns a text such as `bind mount /srv/db`, with the writable folders of a service if it has any. */
export function hostFoldersText(spec: Pick<ServiceSpec, 'task'>): string {
  const all = hostFoldersOf(spec);
  if (all.length === 0) return [...new Set(nodeVolumesOf(spec).map(({ path }) => path))].join(', ');
  const named = all.some(({ writes }) => writes) ? all.filter(({ writes }) => writes) : all;
  return `bind mount ${[...new Set(named.map(({ path }) => path))].join(', ')}`;
}

export function hasLastingNodeFolder(spec: Pick<ServiceSpec, 'task'>): boolean {
  return hostFoldersOf(spec).length > 0 || nodeVolumesOf(spec).some(({ isInMemory }) => !isInMemory);
}

export function wayOffOf(spec: ServiceSpec): string {
  return `${hasLastingNodeFolder(spec) ? 'copy the directory, and ' : ''}deploy with a constraint for the other node`;
}

export function cannotLeaveText(spec: ServiceSpec, node: string): string {
  return `service ${spec.name} cannot leave ${node}, which has its ${hostFoldersText(spec)}. To move it, ${wayOffOf(spec)}`;
}
