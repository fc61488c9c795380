import { codeOf, invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { CoreModules } from '../core-modules.ts';
import { namespaceFile } from '../linux/processes/process.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import type { Sandbox } from '../networks/node-network.ts';
import type { Namespaces } from '../oci/config.ts';
import type { Container } from './container.ts';
import type { ContainerSet } from './container-set.ts';
import type { HostConfig } from './container-types.ts';
import type { ContainerSpec } from './record.ts';

/** Returns the container named by a mode such as `container:NAME`; undefined for other modes. */
export function containerToJoin(mode: string | undefined, containers: ContainerSet): Container | undefined {
  const name = /^container:(.+)$/.exec(mode ?? '')?.[1];
  return name === undefined ? undefined : containers.find(name);
}

/** Like `containerToJoin`, but undefined if that container does not exist. */
export function existingToJoin(mode: string | undefined, containers: ContainerSet): Container | undefined {
  try {
    return containerToJoin(mode, containers);
  } catch (error) {
    if (codeOf(error) === 'NOT_FOUND') return undefined;
    throw error;
  }
}

/** Returns the container that has created the network namespace of a container, which may be that container itself. */
export function networkOwnerOf(spec: ContainerSpec, containers: ContainerSet): ContainerSpec {
  const chain = new Set([spec]);
  // The loop also visits the entries that it adds.
  for (const each of chain) chain.add(containerToJoin(each.hostConfig.NetworkMode, containers)?.spec ?? each);
  return [...chain].at(-1) as ContainerSpec;
}

/**
 * Replaces the name in modes such as `container:NAME` by the id, so that they survive a rename. As in Docker, only the
 * container of the PID mode must exist already: throws INVALID_ARGUMENT otherwise.
 */
export function withJoinedIds(config: HostConfig, containers: ContainerSet): HostConfig {
  const resolved = (['NetworkMode', 'IpcMode', 'PidMode'] as const).flatMap((key) => {
    try {
      const other = containerToJoin(config[key], containers);
      return other ? [[key, `container:${other.id}`] as const] : [];
    } catch (cause) {
      if (key !== 'PidMode' && codeOf(cause) === 'NOT_FOUND') return [];
      throw invalid(messageOf(cause), { cause });
    }
  });
  return { ...config, ...Object.fromEntries(resolved) };
}

/** Returns the user namespace of a container; undefined if it uses the host's. */
export function userNamespaceOf(
  { hostConfig }: Pick<ContainerSpec, 'hostConfig'>,
  { userNamespace }: Pick<CoreModules, 'userNamespace'>,
): UserNamespace | undefined {
  return hostConfig.UsernsMode === 'host' ? undefined : userNamespace;
}

/** Returns true if the container has only a loopback interface. Releases before 0.4.0 gave such containers endpoints. */
export function isNetworkDisabled({ config, endpoints }: ContainerSpec): boolean {
  return config.NetworkDisabled === true && Object.keys(endpoints).length === 0;
}

/** Returns true if the container needs a new network namespace with interfaces. */
export function needsSandbox(spec: ContainerSpec): boolean {
  const { hostConfig, extras } = spec;
  if (isNetworkDisabled(spec)) return false;
  if (extras && (extras.attachments.length > 0 || extras.mesh)) return true;
  return !/^(host|none|container:.*)$/.test(hostConfig.NetworkMode ?? '');
}

/** Returns the namespaces of a container. Throws as Docker does if a container to join is not running. */
export function namespacesOf(
  spec: ContainerSpec,
  sandbox: Sandbox | undefined,
  containers: ContainerSet,
  userNamespace?: Pick<UserNamespace, 'path'>,
): Namespaces {
  const { NetworkMode, PidMode, IpcMode, UTSMode, CgroupnsMode } = spec.hostConfig;
  const joined = (mode: string | undefined, kind: JoinedKind): 'own' | 'host' | { path: string } => {
    const other = containerToJoin(mode, containers);
    if (other) return { path: namespacePath(other, kind) };
    return mode === 'host' ? 'host' : 'own';
  };
  return {
    network: sandbox
      ? { path: sandbox.netnsPath }
      : joined(isNetworkDisabled(spec) ? 'none' : NetworkMode, 'net'),
    pid: joined(PidMode, 'pid'),
    ipc: joined(IpcMode, 'ipc'),
    uts: UTSMode === 'host' ? 'host' : 'own',
    cgroup: CgroupnsMode === 'private' ? 'own' : 'host',
    user: userNamespace ? { path: sharedUserNamespace(spec, containers) ?? userNamespace.path } : 'host',
  };
}

/**
 * If the container joins another container's network, PID or IPC namespace, returns the path of that container's user
 * namespace, which owns the joined namespace.
 */
function sharedUserNamespace({ hostConfig }: ContainerSpec, containers: ContainerSet): string | undefined {
  const { NetworkMode, PidMode, IpcMode } = hostConfig;
  for (const mode of [NetworkMode, PidMode, IpcMode]) {
    const other = containerToJoin(mode, containers);
    if (other?.spec.hostConfig.UsernsMode === 'host')
      throw invalid(
        `container ${other.id} is in the user namespace of the host: to share a namespace with it takes --userns=host`,
      );
    if (other?.hasProcess && other.run.init) return namespaceFile(other.run.init.pid, 'user');
  }
  return undefined;
}

type JoinedKind = 'net' | 'pid' | 'ipc';

function namespacePath(other: Container, kind: JoinedKind): string {
  const { init } = other.run;
  if (other.hasProcess && init !== undefined) return namespaceFile(init.pid, kind);
  if (kind === 'net')
    throw new ShoalError('CONFLICT', `cannot join network namespace of a non running container: ${other.id}`);
  throw new ShoalError(
    kind === 'pid' ? 'INTERNAL' : 'CONFLICT',
    `failed to join ${kind.toUpperCase()} namespace: container ${other.id} is not running`,
  );
}
