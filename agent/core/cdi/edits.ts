import { ShoalError } from '#proto/base/errors.ts';
import { mergeEnv } from '../oci/config.ts';
import { boundDevice, hostDevice, type PassedDevice } from '../oci/devices.ts';
import { sortedMounts } from '../oci/mounts.ts';
import type { OciConfig, OciDeviceRule, OciHook, OciMount } from '../oci/types.ts';
import type { CdiEdits, CdiMount, CdiNode } from './spec-file.ts';

/** The hooks that run while crun creates a container. Shoal starts and removes containers without crun. */
const HOOKS = ['prestart', 'createRuntime', 'createContainer', 'startContainer'];

/** Returns the configuration with the variables, groups, device nodes, mounts and hooks of a device. */
export function withCdiEdits(config: OciConfig, edits: CdiEdits): OciConfig {
  refuseUnsupported(edits);
  const { process, linux } = config;
  const passed = (edits.deviceNodes ?? []).map((node) => passedDevice(node, process.user));
  const isMapped = linux.uidMappings !== undefined;
  const mounts = [...(edits.mounts ?? []).map(mountOf), ...(isMapped ? passed.map(boundDevice) : [])];
  const nodes = isMapped ? [] : passed.map(({ node }) => node);
  return {
    ...config,
    process: editedProcess(process, edits),
    mounts: sortedMounts(replaced(config.mounts, mounts, ({ destination }) => destination)),
    hooks: withHooks(config.hooks ?? {}, edits),
    linux: {
      ...linux,
      devices: replaced(linux.devices, nodes, ({ path }) => path),
      resources: { ...linux.resources, devices: [...linux.resources.devices, ...passed.flatMap(rulesOf)] },
    },
  };
}

/**
 * The hooks of a GPU write links and the linker's cache into the root, but crun 1.8 makes it read-only before it runs
 * them. So a last hook does that instead. Hooks run in the folder of the bundle.
 */
export function withReadOnlyAfterHooks(config: OciConfig): OciConfig {
  const { root, hooks } = config;
  if (!root.readonly || hooks?.createContainer === undefined) return config;
  // crun 1.8 fails with EPIPE if a hook ends before crun has written the container's state to its input.
  const script = 'while read -r _; do :; done; exec /bin/mount -n -o remount,bind,ro "$0"';
  const remount = { path: '/bin/sh', args: ['sh', '-c', script, root.path] };
  return {
    ...config,
    root: { ...root, readonly: false },
    hooks: { ...hooks, createContainer: [...hooks.createContainer, remount] },
  };
}

function refuseUnsupported({ hooks = [], intelRdt, netDevices, deviceNodes = [] }: CdiEdits): void {
  const [missing] = [
    ...hooks
      .filter(({ hookName }) => !HOOKS.includes(hookName))
      .map(({ hookName }) => `the hook ${hookName}`),
    ...(intelRdt ? ['intelRdt'] : []),
    ...(netDevices?.length ? ['netDevices'] : []),
    ...deviceNodes.filter(({ type }) => type === 'p').map(({ path }) => `a pipe as device node (${path})`),
  ];
  if (missing === undefined) return;
  throw new ShoalError('NOT_IMPLEMENTED', `CDI device injection failed: ${missing} is not implemented`);
}

function editedProcess(process: OciConfig['process'], edits: CdiEdits): OciConfig['process'] {
  const env = new Map<string, string>();
  mergeEnv(env, [...process.env, ...(edits.env ?? [])]);
  // The specification gives no device the root group.
  const groups = [...process.user.additionalGids, ...(edits.additionalGids ?? []).filter((gid) => gid !== 0)];
  return {
    ...process,
    env: [...env.values()],
    user: { ...process.user, additionalGids: [...new Set(groups)] },
  };
}

interface PermittedDevice extends PassedDevice {
  readonly access: string;
}

/** Type and numbers that the file omits are those of the host's node. The container's user owns the node by default. */
function passedDevice(given: CdiNode, user: { readonly uid: number; readonly gid: number }): PermittedDevice {
  const { path, hostPath: source = path, type, major, minor = 0, uid = user.uid, gid = user.gid } = given;
  const found =
    type !== undefined && major
      ? { type: type === 'b' ? ('b' as const) : ('c' as const), major, minor, fileMode: 0o666 }
      : hostDevice(source, path).node;
  const node = { ...found, path, uid, gid, fileMode: (given.fileMode ?? found.fileMode) & 0o7777 };
  return { source, node, access: given.permissions || 'rwm' };
}

function rulesOf({ node: { type, major, minor }, access }: PermittedDevice): OciDeviceRule[] {
  return access === 'none' ? [] : [{ allow: true, type, major, minor, access }];
}

function mountOf({ hostPath, containerPath, type, options = [] }: CdiMount): OciMount {
  return { source: hostPath, destination: containerPath, type: type || 'bind', options };
}

function withHooks(
  before: NonNullable<OciConfig['hooks']>,
  { hooks = [] }: CdiEdits,
): NonNullable<OciConfig['hooks']> {
  const all: Record<string, readonly OciHook[]> = { ...before };
  for (const { hookName, ...hook } of hooks) all[hookName] = [...(all[hookName] ?? []), hook];
  return all;
}

/** Appends items, and removes earlier ones with the same key. */
function replaced<T>(before: readonly T[], added: readonly T[], keyOf: (item: T) => string): T[] {
  const latest = new Map(added.map((item) => [keyOf(item), item]));
  return [...before.filter((item) => !latest.has(keyOf(item))), ...latest.values()];
}
