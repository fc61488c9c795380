import type { Revision } from './objects.ts';
import { servedPortsOf } from './settings/read.ts';
import type { PortConfig, ServiceSpec } from './specs.ts';

/** Where a task's node departs from Swarm's rules. The managers derive it from the service's present labels. */
export interface TaskLifecycle {
  /** How long the task may be unhealthy before it is stopped; absent for no limit. */
  readonly unhealthyMsMax?: number;
  /** The first start with its data has not finished. Its node does not stop it until it is healthy, and reports its writes. */
  readonly isFirstStart?: boolean;
  /** Its version has never run well with its data. Its node reports its writes, and whether it listens before it is healthy. */
  readonly isNewVersion?: boolean;
  /**
   * The ports on which the version before has listened, by `portNameOf`. The task is not ready without them. In another task's
   * network namespace, they are ports of that task.
   */
  readonly requiredPorts?: readonly string[];
  /** An exit with 0 is final, so a stop from outside must not look like one. */
  readonly runsOnce?: boolean;
  /** No task follows this one's end, whatever its exit code. */
  readonly isNotRestarted?: boolean;
  /** The service is not known to be a server, so the node reports whether the task listens. */
  readonly mayListen?: boolean;
  /** The service's ports of loopback addresses, which change without a new task. */
  readonly loopbackPorts?: readonly PortConfig[];
}

/** Longer lists are ranges, whose ports a program opens on demand. */
const WATCHED_PORTS_MAX = 16;

/** Returns the container's side of a port, such as `80/tcp`. */
export function portNameOf({ targetPort, protocol }: PortConfig): string {
  return `${targetPort}/${protocol}`;
}

/** The inverse of `portNameOf`. */
export function portOfName(name: string): PortConfig {
  const [number, protocol] = name.split('/');
  return { targetPort: Number(number), protocol: protocol as PortConfig['protocol'], publishMode: 'ingress' };
}

/** Returns the node's side of a port, such as `8080/tcp`. */
export function publishedNameOf({ publishedPort = 0, protocol }: PortConfig): string {
  return `${publishedPort}/${protocol}`;
}

/** Returns the ports of which `TaskStatus.openPorts` tells. */
export function watchedPortsOf(revision: Pick<Revision, 'ports' | 'serviceLabels'>): PortConfig[] {
  return servedPortsOf(revision).slice(0, WATCHED_PORTS_MAX);
}

/** Like `watchedPortsOf`, for a spec. Ports without a fixed number are left out. */
export function publishedPortsOf(spec: ServiceSpec | undefined): PortConfig[] {
  const ports = watchedPortsOf({ ports: spec?.endpoint?.ports ?? [], serviceLabels: spec?.labels ?? {} });
  return ports.filter(({ publishedPort }) => publishedPort);
}

export function publishedNamesOf(spec: ServiceSpec | undefined): string[] {
  return publishedPortsOf(spec).map(publishedNameOf);
}
