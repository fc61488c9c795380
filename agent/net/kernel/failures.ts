import type { NamespaceFailure } from '../apply.ts';
import type { PlanInput } from '../plan/plan.ts';
import type { SandboxRecord } from '../plan/sandbox-record.ts';

/* Maps the failures of a network change to the containers and services that they affect, and to messages. */

type Wanted = Pick<PlanInput, 'sandboxes' | 'locals'> & {
  readonly cluster?: PlanInput['cluster'] | undefined;
};

/** Returns the causes (keys) of all plan fragments that a container's network depends on. */
export function causesNeededBy(record: SandboxRecord, locals: Wanted['locals']): string[] {
  const { containerId, attachments, slot, mesh, routedService, reach } = record;
  const isBridged = attachments.some(({ networkId }) => locals.get(networkId)?.driver === 'bridge');
  return [
    `sandbox:${containerId}`,
    ...attachments.flatMap(({ networkId }) => [`network:${networkId}`, `local:${networkId}`]),
    ...(reach ? [`reach:${containerId}`] : []),
    ...(reach?.nodePorts ? ['peer-ports'] : []),
    ...(reach?.apartOn ? ['zones', ...attachments.map(({ networkId }) => `zones:${networkId}`)] : []),
    ...(reach?.rules
      ? ['rules', 'rules:ports', ...attachments.map(({ networkId }) => `rules:${networkId}`)]
      : []),
    ...(isBridged || slot !== undefined ? ['node'] : []),
    ...(mesh || routedService !== undefined ? ['mesh'] : []),
  ];
}

/** Whether a failure concerns the cluster state, and not only containers or networks of this node. */
export function concernsCluster({ causes }: NamespaceFailure): boolean {
  return causes.length === 0 || !causes.every((cause) => /^(sandbox|reach|local):/.test(cause));
}

/** Describes the first failure and names its service, network, container or node. Later failures often follow from it. */
export function failuresText(
  [first, ...others]: readonly NamespaceFailure[],
  wanted: Wanted,
): string | undefined {
  if (first === undefined) return undefined;
  const [cause = '', ...otherCauses] = first.causes;
  const subject = otherCauses.length === 0 ? subjectOf(cause, wanted) : undefined;
  const more = others.length === 0 ? '' : ` (and ${others.length} more in the daemon's log)`;
  return `${subject === undefined ? '' : `${subject}: `}${first.message}${more}`;
}

function subjectOf(cause: string, { cluster, sandboxes, locals }: Wanted): string | undefined {
  const [kind, id = ''] = cause.split(':');
  const nameIn = (table: ReadonlyMap<string, { readonly name: string }> | undefined): string =>
    table?.get(id)?.name ?? id;
  if (kind === 'service') return `service ${nameIn(cluster?.services)}`;
  if (kind === 'network') return `network ${nameIn(cluster?.networks)}`;
  if (kind === 'local' && locals.has(id)) return `network ${nameIn(locals)}`;
  if (kind === 'sandbox' || kind === 'reach') return `container ${sandboxes.get(id)?.names[0] ?? id}`;
  return kind === 'peer' ? `node ${id}` : undefined;
}

/** Returns the message for a failure. Routes of all networks have the mesh device's address as source, so its failure comes first. */
export function causeOf(failure: NamespaceFailure, all: readonly NamespaceFailure[]): string {
  const mesh = all.find(({ blocked, causes }) => blocked !== undefined && causes.includes('mesh'));
  return mesh === undefined || mesh === failure
    ? failure.message
    : `${mesh.message} (then: ${failure.message})`;
}
