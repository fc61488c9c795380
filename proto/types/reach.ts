import type { LabelMap } from './specs.ts';

/**
 * What a container may connect to. Without any field it belongs to the default project, and reaches everything on its networks,
 * the nodes and the outside, but no metadata service. The managers decide it for tasks, and a node for its other containers.
 */
export interface Reach {
  /** The containers of one project, of one preview or of one build instruction. Absent for the default project. */
  readonly zone?: string;
  /** The names of the networks on which it exchanges packets only with containers of its zone. */
  readonly apartOn?: readonly string[];
  /** It may connect to a cloud's metadata service. */
  readonly hasMetadata?: boolean;
  /** The only ports of nodes that it reaches apart from DNS and routes, such as `5432/tcp`. Absent: all. */
  readonly nodePorts?: readonly string[];
  /** It reaches nothing outside the cluster, and resolves no outside names. */
  readonly isClosed?: boolean;
  /** The full name by which rules know the task: that of its service, also for a one-off task or a `pre_start` hook. */
  readonly service?: string;
  readonly rules?: NetworkRules;
}

/** The labels `shoal.network.allow-from` and `allow-to`, with the full names of services. See network-rules.ts. */
export interface NetworkRules {
  readonly allowFrom?: string;
  readonly allowTo?: string;
  readonly onlyRecords?: boolean;
}

/** The settings of the cluster that also apply to containers outside services. */
export interface ClusterReach {
  /** The addresses of metadata services that Shoal does not know. */
  readonly metadataAddresses?: readonly string[];
  /** By project: the values of its exceptions `node-port`, separated by commas. They apply to its build instructions. */
  readonly buildPorts?: LabelMap;
}

/** The network of containers that name none. */
export const DEFAULT_BRIDGE = 'bridge';

/** The packets of these drivers' networks do not pass the node's rules for containers. */
export const UNFILTERED_DRIVERS: readonly string[] = ['host', 'macvlan'];

/** Stands for every port in a label or an exception. */
export const ALL_PORTS = 'all';

/** Returns the field of a container that has been granted these ports of nodes. */
export function onlyNodePorts(granted: readonly string[]): Pick<Reach, 'nodePorts'> {
  return granted.includes(ALL_PORTS) ? {} : { nodePorts: [...new Set(granted)] };
}
