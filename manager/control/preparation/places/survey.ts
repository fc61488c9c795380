import type { NodeId } from '#proto/types/ids.ts';
import type { LabelMap, Mount, ServiceSpec } from '#proto/types/specs.ts';
import { mountsNothing } from '#proto/types/volumes/driver-options.ts';
import { type HostPathContent, hostFoldersOf, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import type { CountedNodes } from '#scheduler/node-loads.ts';
import type { StoreView } from '../../../store/view.ts';

/* What the store does not hold of the data that a stack mounts. Nodes are asked for it before a plan. */

export interface Survey {
  readonly nodes: readonly NodeSurvey[];
  /** Present if a service may need a node for its host folders. */
  readonly usage?: CountedNodes;
  /** The caller is no administrator. */
  readonly isConfined: boolean;
}

export const NO_SURVEY: Survey = { nodes: [], isConfined: false };

/** The answer of one node. It has only what was asked. */
export interface NodeSurvey {
  readonly nodeId: NodeId;
  readonly containers: readonly PlainContainer[];
  readonly volumes: ReadonlyMap<string, Storage>;
  readonly paths: ReadonlyMap<string, HostPathContent>;
  /** The TCP ports on which its programs listen. */
  readonly ports?: readonly number[];
  readonly udpPorts?: readonly number[];
}

/** A running container outside services, with its writable mounts. */
export interface PlainContainer {
  readonly name: string;
  readonly labels: LabelMap;
  readonly volumes: readonly string[];
  readonly paths: readonly string[];
}

/** Where a volume keeps its files. */
export interface Storage {
  readonly driver: string;
  readonly options: LabelMap;
}

export function storageOf({ volume }: Mount): Storage {
  const { name, options = {} } = volume?.driver ?? {};
  return { driver: name || 'local', options: mountsNothing(name, options) ? {} : options };
}

/** Returns the host paths whose content decides where a service runs: all until it is tied, then new ones. */
export function undecidedPathsOf({ services }: StoreView, spec: ServiceSpec): string[] {
  const present = services.byName(spec.name)?.spec;
  const known = present && tiedNodeOf(present) ? hostFoldersOf(present).map(({ path }) => path) : [];
  return hostFoldersOf(spec).flatMap(({ path, writes }) => (writes && !known.includes(path) ? path : []));
}
