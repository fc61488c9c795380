import { invalid } from '#proto/base/errors.ts';
import { isCdiName } from '#proto/types/cdi-names.ts';
import {
  checkNamespaceModes,
  checkReadOnlyOptions,
  checkSecurityOption,
  checkShmSize,
  checkSubpath,
  checkUmask,
  invalidMount,
  splitDeviceRule,
  tmpfsOptionWords,
} from '#proto/types/container-rules.ts';
import { parseImageName } from '#proto/types/image-name.ts';
import type { ContainerSpec, DeviceMapping, Mount, ResourceRequirements } from '#proto/types/specs.ts';

/** Throws INVALID_ARGUMENT for settings of a service's containers that every node would refuse. */
export function checkHostSettings(spec: ContainerSpec): void {
  for (const device of spec.devices ?? []) checkDevice(device);
  for (const rule of spec.deviceCgroupRules ?? []) splitDeviceRule(rule);
  for (const option of spec.securityOpt ?? []) checkSecurityOption(option);
  checkShmSize(spec.shmSize ?? 0);
  checkUmask(spec.umask ?? 0);
  if (/^(process|hyperv)$/i.test(spec.isolation ?? ''))
    throw invalid(`ContainerSpec: invalid isolation "${spec.isolation}" on linux: leave it out`);
  const { pidMode = '', ipcMode = '', cgroupnsMode = '' } = spec;
  checkNamespaceModes({ PidMode: pidMode, IpcMode: ipcMode, CgroupnsMode: cgroupnsMode });
  for (const mode of [pidMode, ipcMode])
    if (mode.startsWith('container:'))
      throw invalid(`ContainerSpec: a service cannot share the namespace of ${mode}: it runs on any node`);
}

function checkDevice({ pathOnHost, pathInContainer, cgroupPermissions = '' }: DeviceMapping): void {
  if (isCdiName(pathOnHost) && (pathInContainer ?? pathOnHost) === pathOnHost) return;
  for (const path of [pathOnHost, pathInContainer ?? pathOnHost])
    if (!path.startsWith('/'))
      throw invalid(`ContainerSpec: invalid device path ${JSON.stringify(path)}: it must be absolute`);
  if (!/^[rwm]*$/.test(cgroupPermissions))
    throw invalid(
      `ContainerSpec: invalid permissions ${cgroupPermissions} of device ${pathOnHost}: use r, w and m`,
    );
}

/** Throws INVALID_ARGUMENT for options of a mount that every node would refuse. */
export function checkMountOptions({ type, source = '', readOnly, bind, tmpfs, image }: Mount): void {
  tmpfsOptionWords(tmpfs?.options ?? []);
  checkReadOnlyOptions({
    readOnly: readOnly ?? false,
    nonRecursive: bind?.readOnlyNonRecursive ?? false,
    forceRecursive: bind?.readOnlyForceRecursive ?? false,
  });
  if (type !== 'image') return;
  if (source === '') throw invalidMount(type, 'field Source must not be empty');
  // Each task expands the templates in a source.
  if (!source.includes('{{') && parseImageName(source) === undefined)
    throw invalidMount(type, `${JSON.stringify(source)} is not a valid repository/tag`);
  checkSubpath(type, image?.subpath ?? '');
}

const SWAPPINESS_MAX = 100;

export function checkSwap({ limits, swapBytes, memorySwappiness = -1 }: ResourceRequirements = {}): void {
  if (swapBytes !== undefined && swapBytes < -1)
    throw invalid(`invalid swap ${swapBytes}: expected a number of bytes, or -1 for no limit`);
  if (swapBytes !== undefined && !limits?.memoryBytes)
    throw invalid('You should always set the Memory limit when using Memoryswap limit, see usage');
  if (memorySwappiness < -1 || memorySwappiness > SWAPPINESS_MAX)
    throw invalid(`Invalid value: ${memorySwappiness}, valid memory swappiness range is 0-${SWAPPINESS_MAX}`);
}
