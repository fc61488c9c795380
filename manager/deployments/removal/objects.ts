import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { Deployment, Stack } from '#proto/types/deployment.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { Network, SecretOrConfig, Service } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { networkIdsOf } from '#proto/types/specs.ts';
import { findByNames, STACK_LABEL } from '#proto/types/stacks.ts';
import type { Volume, VolumeUser } from '#proto/types/volumes/volume.ts';
import { isOver } from '#scheduler/slots.ts';
import { standaloneAttachments } from '../../orchestrator/attachments.ts';
import { networkRemoval } from '../../orchestrator/network-tasks.ts';
import { secretAndConfigIdsOf } from '../../orchestrator/secret-versions.ts';
import { isLost } from '../../orchestrator/slots.ts';
import { servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import { whyKeptForLoss } from '../../orchestrator/volumes/operations/losses.ts';
import type { OwnedRow, RowKind } from '../../projects/names.ts';
import { isOfSwarm, namedReferencesOf } from '../../projects/references.ts';
import type { Change } from '../../store/changes.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';

/* Decides what the removal of a stack takes away. Names decide nothing: only labels and records of the store do. */

export interface StackObjects {
  readonly services: readonly Service[];
  readonly networks: readonly Network[];
  readonly secrets: readonly SecretOrConfig[];
  readonly configs: readonly SecretOrConfig[];
  readonly volumes: readonly Volume[];
  readonly deployments: readonly Deployment[];
}

export interface Removal extends StackObjects {
  readonly stack: string;
  readonly withVolumes: boolean;
  readonly kept: readonly KeptObject[];
}

interface KeptObject {
  readonly kind: 'network' | 'secret' | 'config' | 'volume';
  readonly name: string;
  readonly reason: string;
}

const IN_USE = 'it is in use outside the stack';

/** Returns the objects of a stack, without those that an administrator has moved to another project. */
export function objectsOfStack(view: StoreView, stack: string): StackObjects {
  const whole = wholeOf(view);
  const project = projectOfName(whole, 'stack', stack);
  const own = <Row extends OwnedRow>(kind: RowKind, rows: Iterable<Row>): Row[] =>
    [...rows].filter((row) => stackOf(row) === stack && projectOf(whole, kind, row) === project);
  const volumes = [...view.volumes.all()].filter(
    (row) =>
      (row.createdBy === stack || row.labels?.[STACK_LABEL] === stack) &&
      (row.data !== undefined || row.copies.length + row.users.length > 0) &&
      projectOfName(whole, 'volume', row.id) === project,
  );
  return {
    services: own('service', view.services.all()).filter(({ pendingDelete }) => !pendingDelete),
    networks: own('network', view.networks.all()).filter(({ pendingDelete }) => !pendingDelete),
    secrets: own('secret', view.secrets.all()),
    configs: own('config', view.configs.all()),
    volumes,
    deployments: view.deployments.byStack(stack),
  };
}

/** Returns what a removal takes, and what it leaves. No reason names an object outside the stack. */
export function removalOf(view: StoreView, stack: string, withVolumes: boolean): Removal {
  const objects = objectsOfStack(view, stack);
  const services = [...objects.services, ...oneOffsOf(view, objects.services)];
  const whole = wholeOf(view);
  const leaving = new Set(services.map(({ id }) => id));
  const used = usesOutside(whole, stack, services);
  const kept: KeptObject[] = [];
  const keep = (object: Omit<KeptObject, 'reason'>, reason: string | false | undefined): boolean =>
    typeof reason === 'string' && kept.push({ ...object, reason }) > 0;
  const unused = <Row extends OwnedRow>(kind: 'network' | 'secret' | 'config', rows: readonly Row[]): Row[] =>
    rows.filter(
      ({ id, spec: { name } }) =>
        !keep({ kind, name }, (used.has(id) || isOfSwarm(whole, kind, name)) && IN_USE),
    );
  const whyStays = (volume: Volume): string | undefined =>
    whyNotRemovable(whole, stack, volume, leaving) ??
    (withVolumes ? undefined : fateOfData(view.stacks.get(stack)));
  return {
    ...objects,
    stack,
    withVolumes,
    services,
    networks: unused('network', objects.networks),
    secrets: unused('secret', objects.secrets),
    configs: unused('config', objects.configs),
    volumes: objects.volumes.filter((volume) => !keep({ kind: 'volume', name: volume.id }, whyStays(volume))),
    kept,
  };
}

/** Says what becomes of a volume that a removal without --volumes leaves. */
function fateOfData(row: Stack | undefined): string {
  if (row?.expiry === undefined) return 'its data stays without --volumes';
  const when = row.isSuspended ? 'after "shoal cluster resume"' : 'see "shoal stack ls"';
  const remedy = row.preview ? '' : '. To keep the data, deploy the stack with --expires never';
  return `its data is DELETED when the stack expires (${when})${remedy}`;
}

/** Whether the stack has no service, and no deployment that could create one. */
export function isStackVacant(view: StoreView, stack: string): boolean {
  return servicesOfStack(view, stack).length + view.deployments.unfinishedOf(stack).length === 0;
}

/** Returns the tasks of `shoal run` that were made from these services, and use their volumes and secrets. */
function oneOffsOf(view: StoreView, services: readonly Service[]): Service[] {
  const projects = new Map(
    services.map((each) => [each.spec.name, projectOf(wholeOf(view), 'service', each)]),
  );
  return [...view.services.all()].filter(
    (each) =>
      !each.pendingDelete &&
      !projects.has(each.spec.name) &&
      projects.get(settingsOf(each.spec).oneOffOf ?? '') === projectOf(wholeOf(view), 'service', each),
  );
}

/** Returns the ids of the networks, secrets and configs that other services, deployments of other stacks and containers use. */
function usesOutside(view: StoreView, stack: string, leaving: readonly Service[]): Set<string> {
  const ids = new Set(leaving.map(({ id }) => id));
  const specs = [
    ...[...view.services.all()].flatMap(({ id, spec, pendingDelete }) =>
      pendingDelete || ids.has(id) ? [] : spec,
    ),
    ...[...view.deployments.unfinished.all()].flatMap((each) =>
      each.stack === stack ? [] : each.spec.services,
    ),
  ];
  const named = specs
    .flatMap(namedReferencesOf)
    .flatMap(({ kind, fullNames }) => findByNames<OwnedRow>(view[`${kind}s`], fullNames)?.id ?? []);
  return new Set<string>([
    ...specs.flatMap(({ task }) => [...networkIdsOf(task), ...secretAndConfigIdsOf(task)]),
    ...named,
    ...standaloneAttachments(view).map(({ networkId }) => networkId),
  ]);
}

/** Returns why the removal of a stack and of the services `leaving` must not delete a volume; undefined if it may. */
export function whyNotRemovable(
  view: StoreView,
  stack: string,
  volume: Volume,
  leaving: ReadonlySet<ServiceId> = new Set(),
): string | undefined {
  const { id, createdBy, labels, users } = volume;
  if (createdBy !== stack)
    return `no record says that this stack has created it. To delete it: shoal volume rm ${id}`;
  if ((labels?.[STACK_LABEL] ?? stack) !== stack) return 'another stack has taken it over';
  const stays = ({ serviceId }: VolumeUser): boolean => {
    const service = view.services.get(serviceId);
    return service !== undefined && !service.pendingDelete && !leaving.has(serviceId);
  };
  const isAwaited = [...view.deployments.unfinished.all()]
    .flatMap((each) => (each.stack === stack ? [] : each.spec.services))
    .some(({ task }) => task.container.mounts?.some(({ source }) => source === id));
  return isAwaited || users.some(stays) ? IN_USE : whyKeptForLoss(volume);
}

/** Returns the changes that remove all but the volumes, and that leave those to the leader. */
export function removalChanges(view: StoreView, removal: Removal): Change[] {
  const deleting = (table: 'deployment' | 'service' | 'secret' | 'config'): Change[] =>
    removal[`${table}s`].map(({ id }) => ({ kind: 'delete', table, id }));
  return [
    ...(['deployment', 'service', 'secret', 'config'] as const).flatMap(deleting),
    ...removal.networks.map((network) => networkRemoval(wholeOf(view), network)),
    ...rowChanges(view, removal),
  ];
}

/** A stack that leaves its volumes keeps its expiry, which deletes them later. */
function rowChanges(view: StoreView, { stack: id, volumes, kept, withVolumes }: Removal): Change[] {
  const row = view.stacks.get(id);
  const keepsExpiry = row?.expiry !== undefined && !withVolumes && kept.some(({ kind }) => kind === 'volume');
  if (volumes.length === 0 && (row === undefined || keepsExpiry)) return [];
  const removal = { volumes: volumes.map((volume) => volume.id) };
  return [{ kind: 'putStack', stack: { id, ...(row?.preview && { preview: row.preview }), removal } }];
}

/** Returns the removed services of a stack that still have a task on a node that is up. */
export function stoppingServicesOf(view: StoreView, stack: string): Service[] {
  return [...view.services.all()].filter(
    (service) =>
      service.pendingDelete &&
      stackOf(service) === stack &&
      view.tasks.lazyByService(service.id).some((task) => !isOver(task) && !isLost(task, view.nodes)),
  );
}
