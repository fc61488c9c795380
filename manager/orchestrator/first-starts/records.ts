import { acceptanceOf } from '#proto/types/acceptance.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Service, Task } from '#proto/types/objects.ts';
import { followsCompose, isOneOff, volumeSettingsOf } from '#proto/types/settings/read.ts';
import { isJob, isWrittenVolume, type Mount, type ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { TaskState } from '#proto/types/states.ts';
import { CUTS, type Cut, type FirstStart, isCut } from '#proto/types/volumes/first-start.ts';
import { hostFoldersIn, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { isBoundTo, namedMountsOf } from '#proto/types/volumes/rules.ts';
import type { Change } from '../../store/changes.ts';
import { withoutStoredFields } from '../../store/unstored.ts';
import type { StoreView } from '../../store/view.ts';
import { nodeNameOf } from '../slots.ts';
import { mountsOf } from '../volumes/bindings.ts';
import { hasRunWell, type Version } from './versions.ts';

/* Reads and writes the stored first starts. A followed volume has its own; a node has those of its other data. */

/** Limit on the first starts of a node. Those that were cut short outlive their services. */
const OF_NODE_MAX = 200;

/** A followed volume, or, with `nodeId`, a bind mount or another volume on that node. */
export interface Place {
  readonly name: string;
  readonly nodeId?: NodeId | undefined;
}

interface MountedPlace extends Place {
  readonly target: string;
  /** A directory of the project begins with the project's files. */
  readonly isOfProject: boolean;
}

export type CutStart = Place & FirstStart & { readonly state: Cut };

export function keyOf({ name, nodeId = '' as NodeId }: Place): string {
  return `${nodeId}/${name}`;
}

/** Returns the data to which a task can write. That of a node is left out until the task has one. */
export function placesOf(view: StoreView, task: Task): MountedPlace[] {
  const { nodeId } = task;
  const named = mountsOf(view, task);
  const mounts = view.revision(task.serviceId, task.specVersion)?.task.container.mounts ?? [];
  return mounts.flatMap((given) => {
    const mount = named.find(({ target }) => target === given.target) ?? given;
    const name = writtenNameOf(mount);
    if (name === undefined) return [];
    const isOfProject = volumeSettingsOf(mount.volume).folder !== undefined;
    const place = { name, target: mount.target, isOfProject };
    const volume = view.volumes.get(name);
    if (volume && isBoundTo(volume, task)) return place;
    return nodeId === undefined ? [] : { ...place, nodeId };
  });
}

function writtenNameOf(mount: Mount): string | undefined {
  const [folder] = hostFoldersIn([mount]);
  if (folder !== undefined) return folder.writes ? folder.path : undefined;
  return isWrittenVolume(mount) ? mount.source : undefined;
}

export function firstStartAt(view: StoreView, { name, nodeId }: Place): FirstStart | undefined {
  if (nodeId === undefined) return view.volumes.get(name)?.firstStart;
  return view.nodes.get(nodeId)?.firstStarts?.find((each) => each.name === name);
}

/** Returns the changes that store first starts, one for each row. */
export function putFirstStarts(view: StoreView, starts: readonly (readonly [Place, FirstStart])[]): Change[] {
  return [...Map.groupBy(starts, ([{ nodeId }]) => nodeId)].flatMap(([nodeId, own]): Change[] => {
    if (nodeId === undefined)
      return own.flatMap(([{ name }, firstStart]) => {
        const row = view.volumes.get(name);
        return row ? { kind: 'putVolume', volume: { ...withoutStoredFields(row), firstStart } } : [];
      });
    const row = view.nodes.get(nodeId);
    if (row === undefined) return [];
    const { firstStarts: before = [], ...node } = withoutStoredFields(row);
    const firstStarts = [
      ...before.filter((each) => !own.some(([{ name }]) => name === each.name)),
      ...own.flatMap(([{ name }, start]) =>
        start.state === 'finished' && !start.updateIds ? [] : { ...start, name },
      ),
    ].slice(-OF_NODE_MAX);
    return [{ kind: 'putNode', node: { ...node, ...(firstStarts.length > 0 && { firstStarts }) } }];
  });
}

/** Whether the first starts of a service are recorded. A job tells by its exit code whether it has finished. */
export function isGuarded(spec: ServiceSpec): boolean {
  return followsCompose(spec) && !isJob(spec.mode) && !isOneOff(spec);
}

/** A service that was done with exit code 0 is meant to run again on its data. */
export function isRecorded({ spec, seenAs }: Service): boolean {
  return isGuarded(spec) && seenAs !== 'step';
}

/** Whether a task is in a first start that has not finished, although it may count as running. */
export function isFilling(view: StoreView, task: Task): boolean {
  return placesOf(view, task).some((place) => {
    const start = firstStartAt(view, place);
    return start?.state === 'begun' && start.taskIds.includes(task.id);
  });
}

/** Like `isFilling`, also while nothing has proved that the first start has finished. */
export function mayBeFilling(view: StoreView, task: Task): boolean {
  return placesOf(view, task).some((place) => {
    const start = firstStartAt(view, place);
    return (start?.state === 'begun' || start?.wasEmpty) && start.taskIds.includes(task.id);
  });
}

/** Whether a task is not ready yet, and its version has never run well with data that has had its first start. */
export function startsNewVersion(view: StoreView, task: Task, place: Place): boolean {
  const service = view.services.get(task.serviceId);
  if (task.status.state >= TaskState.Running || service === undefined || !isRecorded(service)) return false;
  const { state = 'finished' } = firstStartAt(view, place) ?? {};
  return state === 'finished' && isNewAt(view, versionOf(view, task, service.spec), place);
}

export function versionOf(view: StoreView, { serviceId, specVersion }: Task, spec: ServiceSpec): Version {
  return { name: spec.name, task: view.revision(serviceId, specVersion)?.task ?? spec.task };
}

function isNewAt(view: StoreView, version: Version, place: Place): boolean {
  return !hasRunWell(view, version, (task) =>
    placesOf(view, task).some((had) => keyOf(had) === keyOf(place)),
  );
}

/** Whether a version must not start with the data. */
export function holdsBack(view: StoreView, cut: CutStart, version: Version): boolean {
  return !cut.isUpdate || isNewAt(view, version, cut);
}

/** Returns the first starts that were cut short, and keep the tasks of a spec from starting. */
export function cutStartsOf(view: StoreView, spec: ServiceSpec): CutStart[] {
  const written = (spec.task.container.mounts ?? []).flatMap((mount) => writtenNameOf(mount) ?? []);
  if (written.length === 0 || !isGuarded(spec)) return [];
  const names = new Set([
    ...written,
    ...(written.some((name) => name.includes('{{')) ? namesBySlot(spec) : []),
  ]);
  const ofVolumes = [...names].flatMap((name) => {
    const start = view.volumes.get(name)?.firstStart;
    return isCut(start) ? { ...start, name } : [];
  });
  const ofNodes = [...view.nodes.all()].flatMap(({ id: nodeId, firstStarts = [] }) =>
    firstStarts
      .filter((start) => names.has(start.name) && concerns(spec, nodeId, start))
      .flatMap((start) => (isCut(start) ? { ...start, nodeId } : [])),
  );
  return [...ofVolumes, ...ofNodes].filter((cut) => holdsBack(view, cut, spec));
}

/** Whether a first start on a node keeps a service from starting. Other nodes have other directories with the same path. */
export function concerns(spec: ServiceSpec, nodeId: NodeId | undefined, { service }: FirstStart): boolean {
  return nodeId === undefined || service === spec.name || nodeId === tiedNodeOf(spec);
}

function namesBySlot({ name, labels = {}, task, mode }: ServiceSpec): string[] {
  const revision = { serviceId: '' as ServiceId, serviceName: name, serviceLabels: labels, task };
  const slots = mode.kind === 'replicated' ? Array.from({ length: mode.replicas }, (_, at) => at + 1) : [0];
  return slots.flatMap((slot) => namedMountsOf(revision, slot).flatMap((each) => writtenNameOf(each) ?? []));
}

/** Returns the first start that keeps a task from starting, because its data may be incomplete. */
export function cutStartOf(view: StoreView, task: Task): CutStart | undefined {
  const spec = view.services.get(task.serviceId)?.spec;
  if (!spec?.task.container.mounts?.some(writtenNameOf) || !isGuarded(spec)) return undefined;
  const version = versionOf(view, task, spec);
  for (const { name, nodeId } of placesOf(view, task)) {
    const start = firstStartAt(view, { name, nodeId });
    const cut = isCut(start) && { ...start, name, nodeId };
    if (cut && holdsBack(view, cut, version)) return cut;
  }
  const isOnAnyNode = task.nodeId === undefined && [...view.nodes.all()].some(hasCutStart);
  return isOnAnyNode ? cutStartsOf(view, { ...spec, ...version }).find(({ nodeId }) => nodeId) : undefined;
}

function hasCutStart({ firstStarts }: Node): boolean {
  return firstStarts?.some(isCut) === true;
}

/** Returns what a first start becomes when its data is accepted. The user may have emptied that, so the next start is guarded, too. */
export function kept({ isUpdate }: FirstStart): FirstStart {
  return { state: isUpdate ? 'finished' : 'begun', taskIds: [] };
}

/** Returns the changes that let the tasks of these specs use their data as it is. */
export function keepingChanges(view: StoreView, specs: readonly ServiceSpec[]): Change[] {
  const cuts = new Map(specs.flatMap((spec) => cutStartsOf(view, spec)).map((cut) => [keyOf(cut), cut]));
  return putFirstStarts(
    view,
    [...cuts.values()].map((cut) => [cut, kept(cut)]),
  );
}

/** Returns a text such as `volume shop_data may be incomplete: shop_db was killed in its first start`. */
export function cutText(view: StoreView, cut: CutStart): string {
  const who = cut.isUpdate ? `a new version of ${cut.service}` : cut.service;
  return `${placeText(view, cut)} may be incomplete: ${who} ${CUTS[cut.state]} in its first start`;
}

function placeText({ nodes }: StoreView, { name, nodeId }: Place): string {
  const kind = name.startsWith('/') ? 'directory' : 'volume';
  return `${kind} ${name}${nodeId === undefined ? '' : ` on ${nodeNameOf(nodes, nodeId)}`}`;
}

/** Returns the words by which a deployment keeps the data as it is. */
export function keepingOf({ stack = '', service = '' }: Pick<FirstStart, 'stack' | 'service'>): string {
  return acceptanceOf('unfinished-start', shortName(stack, service));
}

export function waysOnText(cut: CutStart): string {
  const deploy = `deploy with --accept ${keepingOf(cut)}`;
  if (cut.isUpdate)
    return `If "shoal logs ${cut.service}" shows an import or a migration, remove what that has written. Then, or to keep the data, ${deploy}`;
  return cut.nodeId === undefined
    ? `To begin again with an empty volume, run "shoal volume reset ${cut.name}". To keep the data, ${deploy}`
    : `To begin again, empty it first. To go on with what it has, ${deploy}`;
}

/** Says what has happened, and names both ways on. */
export function cutAdviceOf(view: StoreView, cut: CutStart): string {
  return `${cutText(view, cut)}. ${waysOnText(cut)}`;
}
