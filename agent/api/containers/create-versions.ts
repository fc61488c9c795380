import { invalid } from '#proto/base/errors.ts';
import type {
  ContainerConfig,
  CreateRequest,
  HostConfig,
  MountConfig,
} from '../../core/containers/container-types.ts';

/*
 * Adapts requests of older API versions to the current one: newer fields are ignored, and defaults are those of
 * that version (moby's api/docs/CHANGELOG.md). If ignoring a field would weaken isolation, the request is refused.
 */

/**
 * Returns the request in terms of the current API. Throws INVALID_ARGUMENT for fields that need a newer version and
 * cannot be ignored.
 */
export function requestOfVersion(request: CreateRequest, minor: number): CreateRequest {
  const names = Object.keys(request.endpoints);
  if (minor < 44 && names.length > 1)
    throw invalid(`Container cannot be created with multiple network endpoints: ${names.join(', ')}`);
  return {
    config: configOfVersion(request.config, minor),
    hostConfig: hostConfigOfVersion(request.hostConfig, minor),
    endpoints: minor < 44 ? withoutMacAddresses(request.endpoints) : request.endpoints,
    ...(minor < 41 || request.platform === undefined ? {} : { platform: request.platform }),
  };
}

function configOfVersion(config: ContainerConfig, minor: number): ContainerConfig {
  if (minor >= 44 || !config.Healthcheck) return config;
  const { StartInterval: _later, ...Healthcheck } = config.Healthcheck;
  return { ...config, Healthcheck };
}

function withoutMacAddresses(endpoints: CreateRequest['endpoints']): CreateRequest['endpoints'] {
  return Object.fromEntries(
    Object.entries(endpoints).map(([name, config]) => {
      const { MacAddress: _later, ...others } = config ?? {};
      return [name, config && others];
    }),
  );
}

function hostConfigOfVersion(config: HostConfig, minor: number): HostConfig {
  const { Annotations, ConsoleSize, ...others } = config;
  return {
    ...others,
    ...(minor < 43 || Annotations === undefined ? {} : { Annotations }),
    ...(minor < 42 || ConsoleSize === undefined ? {} : { ConsoleSize }),
    ...(minor < 40 && !config.IpcMode ? { IpcMode: 'shareable' } : {}),
    ...(config.Mounts
      ? { Mounts: config.Mounts.map((mount) => readOnlyOfVersion(mountOfVersion(mount, minor), minor)) }
      : {}),
  };
}

function mountOfVersion(mount: MountConfig, minor: number): MountConfig {
  const { BindOptions: bind, VolumeOptions: volume, TmpfsOptions: tmpfs, ...others } = mount;
  if (minor < 44 && bind?.ReadOnlyForceRecursive)
    throw invalid('BindOptions.ReadOnlyForceRecursive needs API v1.44 or newer');
  if (minor < 45 && volume?.Subpath) throw invalid('VolumeOptions.Subpath needs API v1.45 or newer');
  if (minor >= 42) return mount;
  return {
    ...others,
    ...(bind ? { BindOptions: bindOfVersion(bind, minor) } : {}),
    // Before 1.42, options for another mount type were accepted and ignored.
    ...(volume && mount.Type === 'volume' ? { VolumeOptions: volume } : {}),
    ...(tmpfs && mount.Type === 'tmpfs' ? { TmpfsOptions: tmpfs } : {}),
  };
}

/** Before API 1.44, the submounts of a read-only bind mount stay writable. */
function readOnlyOfVersion(mount: MountConfig, minor: number): MountConfig {
  if (minor >= 44 || mount.Type !== 'bind' || !mount.ReadOnly) return mount;
  return { ...mount, BindOptions: { ...mount.BindOptions, ReadOnlyNonRecursive: true } };
}

function bindOfVersion(
  { CreateMountpoint: _later, NonRecursive, ...others }: NonNullable<MountConfig['BindOptions']>,
  minor: number,
): NonNullable<MountConfig['BindOptions']> {
  return { ...others, ...(minor < 40 || NonRecursive === undefined ? {} : { NonRecursive }) };
}
