import type { HostConfig } from './container-types.ts';

/** Engine-wide defaults for container settings. */
export interface ContainerDefaults {
  readonly ulimits?: NonNullable<HostConfig['Ulimits']>;
  readonly shmBytes?: number;
  readonly ipcMode?: string;
  readonly cgroupnsMode?: string;
  /** Applies at each start of a container that leaves `Init` out; `docker inspect` does not show it. */
  readonly init?: boolean;
  readonly noNewPrivileges?: boolean;
  /** `unconfined`, or the JSON text of a profile. */
  readonly seccomp?: string;
  /** Applies at each start, like `init`. */
  readonly apparmor?: boolean;
}

/** Adds the engine's defaults for the settings that a container leaves out. */
export function withContainerDefaults(
  config: HostConfig,
  { ulimits = [], shmBytes, ipcMode, cgroupnsMode, ...security }: ContainerDefaults = {},
): HostConfig {
  const own = config.Ulimits ?? [];
  const missing = ulimits.filter(({ Name }) => !own.some((limit) => limit.Name === Name));
  return {
    ...config,
    ...(missing.length > 0 ? { Ulimits: [...own, ...missing] } : {}),
    ...(shmBytes !== undefined && !config.ShmSize ? { ShmSize: shmBytes } : {}),
    ...(ipcMode !== undefined && !config.IpcMode ? { IpcMode: ipcMode } : {}),
    ...(cgroupnsMode !== undefined && !config.CgroupnsMode ? { CgroupnsMode: cgroupnsMode } : {}),
    ...securityOf(config, security),
  };
}

function securityOf(
  { SecurityOpt, Privileged }: HostConfig,
  { noNewPrivileges, seccomp }: Pick<ContainerDefaults, 'noNewPrivileges' | 'seccomp'>,
): Pick<HostConfig, 'SecurityOpt'> {
  const own = SecurityOpt ?? [];
  const says = (name: string): boolean => own.some((option) => option.split(/[=:]/, 1)[0] === name);
  const added = [
    ...(noNewPrivileges === true && !says('no-new-privileges') ? ['no-new-privileges'] : []),
    ...(seccomp !== undefined && !Privileged && !says('seccomp') ? [`seccomp=${seccomp}`] : []),
  ];
  return added.length === 0 ? {} : { SecurityOpt: [...own, ...added] };
}
