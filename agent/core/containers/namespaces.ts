import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { Sandbox } from '../../net/node-network.ts';
import type { CoreModules } from '../core-modules.ts';
import { namespaceFile } from '../linux/processes/process.ts';
import type { UserNamespace } from '../linux/security/user-namespace.ts';
import type { Namespaces } from '../oci/config.ts';
import type { Container } from './container.ts';
import type { ContainerSet } from './container-set.ts';
import type { ContainerSpec } from './record.ts';

/** Returns the container named by a mode such as `container:NAME`; undefined for other modes. */
export function containerToJoin(mode: string | undefined, containers: ContainerSet): Container | undefined {
  const name = /^container:(.+)$/.exec(mode ?? '')?.[1];
  return name === undefined ? undefined : containers.find(name);
}

/** Returns the user namespace of a container; undefined if it uses the host's. */
export function userNamespaceOf(
  { hostConfig }: Pick<ContainerSpec, 'hostConfig'>,
  { userNamespace }: Pick<CoreModules, 'userNamespace'>,
): UserNamespace | undefined {
  return hostConfig.UsernsMode === 'host' ? undefined : userNamespace;
}

/** Returns true if the container needs a new network namespace with interfaces. */
export function needsSandbox({ hostConfig, extras }: ContainerSpec): boolean {
  if (extras && (extras.attachments.length > 0 || extras.mesh)) return true;
  return !/^(host|none|container:.*)$/.test(hostConfig.NetworkMode ?? '');
}

/**
 * Returns the namespaces of a container. Throws CONFLICT with Docker's message if a container to join is not
 * running.
 */
export function namespacesOf(
  spec: ContainerSpec,
  sandbox: Sandbox | undefined,
  containers: ContainerSet,
  userNamespace?: Pick<UserNamespace, 'path'>,
): Namespaces {
  const { NetworkMode, PidMode, IpcMode, UTSMode, CgroupnsMode } = spec.hostConfig;
  const joined = (mode: string | undefined, kind: string): 'own' | 'host' | { path: string } => {
    const other = containerToJoin(mode, containers);
    if (other) return { path: namespacePath(other, kind) };
    return mode === 'host' ? 'host' : 'own';
  };
  return {
    network: sandbox ? { path: sandbox.netnsPath } : joined(NetworkMode, 'net'),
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

function namespacePath(other: Container, kind: string): string {
  const { init } = other.run;
  if (!other.hasProcess || init === undefined) {
    const what = kind === 'net' ? 'network' : kind === 'pid' ? 'PID' : 'IPC';
    throw new ShoalError('CONFLICT', `cannot join ${what} namespace of a non running container: ${other.id}`);
  }
  return namespaceFile(init.pid, kind);
}
