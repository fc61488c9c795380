import { valuesOf } from '#proto/types/access/exceptions.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isIngressNode } from '#proto/types/ingress/nodes.ts';
import { hasRules } from '#proto/types/network-rules.ts';
import type { Cluster, Service, Task } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { RULE_SETTINGS } from '#proto/types/settings/network-table.ts';
import { settingsOf, swarmSettingsOf } from '#proto/types/settings/read.ts';
import { isTrial } from '#proto/types/trial.ts';
import { namedServicesOf } from '../../orchestrator/policy/network-rules.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import type { StoreEvent, StoreView } from '../../store/view.ts';
import { networksOfService } from './rows.ts';

/* Finds what one log entry changes of the results of reach.ts. `view` is the store after the entry. Pure. */

export interface ReachChanges {
  /** The services whose network rules may have changed. */
  readonly services: readonly Service[];
  /** The tasks whose reach or zone may have changed. */
  readonly tasks: readonly Task[];
  /** `clusterReachOf` may have changed. */
  readonly hasNewSettings: boolean;
  /** The nodes that begin or cease to serve routes because of their own labels or role. */
  readonly peers: readonly NodeId[];
}

/** The keys of the owners that matter here. */
const OF_NETWORKS = /^(service|network|stack)\//;

type Concerns = (service: Service) => boolean;

export function reachChanges(events: readonly StoreEvent[], view: StoreView): ReachChanges {
  const concerns = events.flatMap((event) => concernsOf(event, view) ?? []);
  const all = concerns.length === 0 ? [] : [...view.services.all()];
  const named = new Set(all.filter((each) => concerns.some((is) => is(each))).map(({ spec }) => spec.name));
  const services = all.filter(
    ({ spec }) => named.has(spec.name) || named.has(settingsOf(spec).oneOffOf ?? ''),
  );
  return {
    services,
    tasks: services.flatMap(({ id }) => view.tasks.byService(id)),
    hasNewSettings: events.some(changesSettings),
    peers: events.flatMap((event) => changedPeers(event, view)),
  };
}

/** Returns the test for the services that an event concerns; undefined if it concerns none. */
function concernsOf(event: StoreEvent, view: StoreView): Concerns | undefined {
  if (event.table === 'cluster')
    return sameValue(trialFacts(event.previous), trialFacts(event.row)) ? undefined : () => true;
  if (event.table === 'project' && !sameValue(event.previous?.exceptions ?? [], event.row?.exceptions ?? []))
    return (service) => projectOf(view, 'service', service) === event.id;
  if (event.table === 'owner' && OF_NETWORKS.test(event.id) && event.previous?.project !== event.row?.project)
    return (service) => ownerKeysOf(view, service).includes(event.id);
  if (event.table === 'stack' && !sameValue(event.previous?.preview, event.row?.preview))
    return (service) => stackOf(service) === event.id;
  if (
    event.table === 'deployment' &&
    event.previous?.status.result === event.row?.status.result &&
    event.previous &&
    event.row
  )
    return undefined;
  if (event.table === 'deployment')
    return (service) =>
      hasRules(service.spec.labels) && stackOf(service) === (event.row ?? event.previous)?.stack;
  if (event.table !== 'service') return undefined;
  if (event.previous === undefined || event.row === undefined)
    return dependsOnName((event.row ?? event.previous)?.spec.name ?? '');
  const isSame = sameValue(serviceFacts(event.previous), serviceFacts(event.row));
  return isSame ? undefined : ({ id }) => id === event.id;
}

/** Returns the test for the services whose rules change when a service of this name is created or removed. */
function dependsOnName(name: string): Concerns {
  return ({ spec }) => hasRules(spec.labels) && namedServicesOf(spec).some((each) => name.endsWith(each));
}

function trialFacts(cluster: Cluster | undefined): boolean[] {
  return [isTrial(cluster), swarmSettingsOf(cluster?.spec).isTrialOpen];
}

function serviceFacts(service: Service): object {
  const { reachesMetadata, reachedNodePorts, oneOffOf } = settingsOf(service.spec);
  const rules = Object.values(RULE_SETTINGS).map(({ label }) => service.spec.labels?.[label]);
  return {
    reachesMetadata,
    reachedNodePorts,
    oneOffOf,
    rules,
    stack: stackOf(service),
    of: service.isConfined,
  };
}

/** Returns the keys of the rows that decide who owns a service and its networks. */
function ownerKeysOf({ networks }: StoreView, service: Service): string[] {
  const used = [...networksOfService(service)].flatMap((id) => networks.get(id) ?? []);
  return [
    ownerKey('service', service.id),
    ...used.map(({ id }) => ownerKey('network', id)),
    ...[service, ...used].map((row) => ownerKey('stack', stackOf(row) ?? '')),
  ];
}

function changesSettings({ table, previous, row }: StoreEvent): boolean {
  if (table === 'cluster')
    return !sameValue(
      swarmSettingsOf(previous?.spec).metadataAddresses,
      swarmSettingsOf(row?.spec).metadataAddresses,
    );
  if (table !== 'project') return false;
  return !sameValue(
    valuesOf(previous?.exceptions ?? [], 'node-port'),
    valuesOf(row?.exceptions ?? [], 'node-port'),
  );
}

function changedPeers({ table, previous, row }: StoreEvent, { cluster }: StoreView): NodeId[] {
  if (table !== 'node' || previous === undefined || row === undefined) return [];
  return isIngressNode(previous, cluster) === isIngressNode(row, cluster) ? [] : [row.id];
}
