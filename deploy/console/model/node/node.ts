import type { NodeJson } from '#proto/api/docker.ts';
import type { LoadView, NodeStatusView } from '#proto/api/observing.ts';
import { conditionsIn, type NodeCondition } from '#proto/types/conditions.ts';
import { objectHref } from '../address.ts';
import { bytesText, counted, matchesFilter } from '../format.ts';
import { nodeState, type State } from '../tones.ts';

export type Availability = 'active' | 'pause' | 'drain';

export interface NodeSummary {
  readonly id: string;
  readonly name: string;
  readonly role: string;
  readonly state: State;
  readonly address: string | undefined;
  /** Shoal's release. */
  readonly release: string | undefined;
  readonly conditions: readonly NodeCondition[];
  /** `key=value` */
  readonly labels: readonly string[];
}

export interface NodeRow extends NodeSummary {
  readonly href: string;
  readonly load: LoadView;
}

/** `live` are the nodes of the cluster's status, which tell whether one is drained. */
export function summaryOf(
  { ID, Spec, Description, Status, ManagerStatus }: NodeJson,
  live: readonly NodeStatusView[] = [],
): NodeSummary {
  const isCutOff = Status.State === 'ready' && ManagerStatus?.Reachability === 'unreachable';
  return {
    id: ID,
    name: Description.Hostname || ID,
    role: ManagerStatus?.Leader ? 'leader' : Spec.Role,
    state: isCutOff
      ? { tone: 'warning', text: 'unreachable' }
      : nodeState({
          ...live.find((node) => node.ID === ID),
          State: Status.State,
          Availability: Spec.Availability,
        }),
    address: Status.Addr,
    // The list of nodes appends the kinds of conditions, which begin with a capital.
    release: /\+shoal\.(.+?)(-[A-Z]\w*)*$/.exec(Description.Engine.EngineVersion ?? '')?.[1],
    conditions: conditionsIn(Description.Engine.Labels, Status.State),
    labels: Object.entries(Spec.Labels ?? {}).map(([key, value]) => (value ? `${key}=${value}` : key)),
  };
}

const NAMES: Readonly<Intl.Collator> = new Intl.Collator('en', { numeric: true });

/** Returns the nodes with trouble first. A machine that has joined twice has one name for two nodes, so these link by id. */
export function nodeRows(
  nodes: readonly NodeJson[],
  loads: readonly (LoadView & { ID: string })[],
  live: readonly NodeStatusView[] = [],
): NodeRow[] {
  const summaries = nodes.map((node) => summaryOf(node, live));
  const byName = Map.groupBy(summaries, ({ name }) => name);
  const loadById = new Map(loads.map((load) => [load.ID, load]));
  const rankOf = ({ state, conditions }: NodeSummary): number =>
    state.tone === 'error' ? 0 : state.tone === 'warning' || conditions.length > 0 ? 1 : 2;
  return summaries
    .sort((a, b) => rankOf(a) - rankOf(b) || NAMES.compare(a.name, b.name))
    .map((node) => ({
      ...node,
      href: objectHref('node', byName.get(node.name)?.length === 1 ? node.name : node.id),
      load: loadById.get(node.id) ?? {},
    }));
}

export function isNodeMatch(filter: string, node: NodeSummary): boolean {
  const { name, role, state, address, conditions, labels } = node;
  return matchesFilter(
    filter,
    name,
    role,
    state.text,
    address,
    ...labels,
    ...conditions.map(({ kind }) => kind),
  );
}

export const RESOURCES = ['CPU', 'Memory', 'Disk'] as const;
export type Resource = (typeof RESOURCES)[number];

export interface Usage {
  readonly percent: number;
  /** Together they read `3 GiB of 16 GiB`, or `1.3 of 4 cores`. */
  readonly used: string;
  readonly total: string;
}

/** Returns how much of the machine is used; undefined if that was not measured. */
export function usageOf(resource: Resource, load: LoadView): Usage | undefined {
  const { CPUPercent, Cores } = load;
  if (resource === 'CPU') {
    if (CPUPercent === undefined || !Cores) return undefined;
    return {
      percent: CPUPercent / Cores,
      used: (CPUPercent / 100).toFixed(1),
      total: counted(Cores, 'core'),
    };
  }
  const [used, total] =
    resource === 'Memory' ? [load.MemoryBytes, load.MemoryTotalBytes] : [load.DiskBytes, load.DiskTotalBytes];
  if (used === undefined || !total) return undefined;
  return { percent: (100 * used) / total, used: bytesText(used), total: bytesText(total) };
}
