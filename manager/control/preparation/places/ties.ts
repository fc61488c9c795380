import { countsAsManager, mayUseManagers } from '#proto/types/access/confinement.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import {
  type HostPathContent,
  hostFoldersIn,
  hostFoldersOf,
  isWithin,
  nodeFoldersOf,
  nodeVolumesOf,
  tieConstraintOf,
  tiedNodeOf,
} from '#proto/types/volumes/host-folders.ts';
import { placementCheckOf } from '../../../orchestrator/placement.ts';
import { nodeNameOf } from '../../../orchestrator/slots.ts';
import { spreadingOf } from '../../../orchestrator/volumes/sharing.ts';
import { gatheringVolumesOf, groupsOf, joinKeysOf } from '../../../orchestrator/volumes/spec-groups.ts';
import { changesTasks } from '../../../orchestrator/wanted-spec.ts';
import { type StoreView, wholeOf } from '../../../store/view.ts';
import type { SpecsDraft } from '../request.ts';
import { bestNodeOf } from './first-node.ts';
import { checkOthersApart, sharedMemoryOf } from './shared-memory.ts';
import { changesPlace } from './shared-volumes.ts';
import type { Survey } from './survey.ts';
import { nodesOfTasks } from './task-nodes.ts';

/*
 * Ties the services that write to a folder of the host, or share it, to one node. The tie is a constraint in the spec that
 * is stored: it replaces no task on that node, volumes of the same tasks move there, and a rollback restores it.
 * A volume that a node mounts from its own disk or memory counts as such a folder.
 */

const { label: NODE_LABEL } = PLACE_SETTINGS.hostFolderNode;

/** Whether host folders may tie a service. */
export function mayBeTied(spec: ServiceSpec): boolean {
  return settingsOf(spec).followsHostFolders && spreadingOf(spec) === undefined;
}

/** Returns the specs with their ties. `others` are the services of the cluster that the deployment leaves as they are. */
export function withTies(
  draft: SpecsDraft,
  specs: readonly ServiceSpec[],
  others: readonly ServiceSpec[],
  survey: Survey,
): ServiceSpec[] {
  for (const { name, labels } of specs)
    if (labels?.[NODE_LABEL] !== undefined)
      draft.findings.add(
        { service: name, key: 'deploy.labels' },
        `the deployment sets ${NODE_LABEL} itself: remove it, and choose a node with a constraint`,
      );
  const ties = new Ties(draft, specs, others, survey).choose();
  return specs.map((spec) => withTie(spec, ties.get(spec)));
}

function withTie(spec: ServiceSpec, nodeId: NodeId | undefined): ServiceSpec {
  if (nodeId === undefined) return spec;
  const { placement } = spec.task;
  const constraints = [...new Set([...(placement?.constraints ?? []), tieConstraintOf(nodeId)])];
  return {
    ...spec,
    labels: { ...spec.labels, [NODE_LABEL]: nodeId },
    task: { ...spec.task, placement: { ...placement, constraints } },
  };
}

class Ties {
  readonly #draft: SpecsDraft;
  readonly #view: StoreView;
  readonly #specs: readonly ServiceSpec[];
  readonly #survey: Survey;
  /** The services outside the deployment that are tied, or may be. */
  readonly #others: readonly ServiceSpec[];
  /** The paths that a service writes to, and that differ from node to node. */
  readonly #written: readonly string[];
  /** Those of `#written` that are volumes in memory. */
  readonly #inMemory: readonly string[];
  readonly #ties = new Map<ServiceSpec, NodeId>();

  constructor(
    draft: SpecsDraft,
    specs: readonly ServiceSpec[],
    others: readonly ServiceSpec[],
    survey: Survey,
  ) {
    this.#draft = draft;
    this.#view = draft.view;
    this.#specs = specs.filter(mayBeTied);
    this.#survey = survey;
    this.#others = others.filter((spec) => tiedNodeOf(spec) !== undefined || mayBeTied(spec));
    const all = [...this.#specs, ...this.#others.filter(tiedNodeOf)];
    const folders = all.flatMap((spec) =>
      hostFoldersOf(spec).filter(({ path, writes }) => writes && !this.#isSameEverywhere(spec, path)),
    );
    const disks = all.flatMap(nodeVolumesOf).filter(({ writes, isInMemory }) => writes && !isInMemory);
    this.#inMemory = sharedMemoryOf(this.#view, this.#specs, this.#others);
    this.#written = [...[...folders, ...disks].map(({ path }) => path), ...this.#inMemory];
  }

  choose(): ReadonlyMap<ServiceSpec, NodeId> {
    if (this.#written.length === 0) return this.#ties;
    const keysOf = (spec: ServiceSpec): string[] => [...this.#foldersOf(spec), ...this.#bondsOf(spec)];
    for (const group of groupsOf(this.#specs, keysOf)) {
      this.#tieGroup(group);
      this.#maybeGather(group);
      if (group.every((spec) => this.#runsUntied(spec))) for (const spec of group) this.#ties.delete(spec);
    }
    for (const path of this.#inMemory) this.#checkOthersApart(path);
    return this.#ties;
  }

  /** Returns the services outside the deployment that use one of these folders. */
  #othersWith(folders: readonly string[]): ServiceSpec[] {
    return this.#others.filter((other) => this.#foldersOf(other).some((path) => folders.includes(path)));
  }

  #checkOthersApart(path: string): void {
    const homes = new Map([...this.#ties].filter(([spec]) => this.#foldersOf(spec).includes(path)));
    checkOthersApart(this.#draft, path, homes, this.#othersWith([path]));
  }

  /** Returns the volumes and namespaces whose users cannot run on different nodes, as those of a folder can. */
  #bondsOf(spec: ServiceSpec): string[] {
    return [...gatheringVolumesOf(this.#view, spec), ...joinKeysOf(spec)];
  }

  /** Whether a service is as 0.5.0 has left it, which tied none to a volume. A new constraint would run a job again. */
  #runsUntied(spec: ServiceSpec): boolean {
    const hasHostFolder = this.#foldersOf(spec).some((path) => path.startsWith('/'));
    return !hasHostFolder && !this.#pastOf(spec).isTied && !isChanged(this.#view, spec);
  }

  /** Brings the users of a volume in memory together, which leave no data behind. Unchanged files move no task. */
  #maybeGather(group: readonly ServiceSpec[]): void {
    const users = group.filter((spec) => this.#foldersOf(spec).length > 0);
    const movable = users.filter((spec) =>
      this.#foldersOf(spec).every((path) => this.#inMemory.includes(path)),
    );
    const homes = new Set(users.map((spec) => this.#ties.get(spec)));
    if (movable.length === 0 || (homes.size === 1 && !homes.has(undefined))) return;
    const fixed = group.filter((spec) => !movable.includes(spec));
    const leading = fixed.some((spec) => this.#ties.has(spec)) ? fixed : group;
    if (users.some((spec) => isChanged(this.#view, spec)) && this.#tieTogether(movable, fixed, leading))
      return;
    for (const spec of movable) this.#ties.delete(spec);
    const volumes = [...new Set(movable.flatMap((spec) => this.#foldersOf(spec)))].join(', ');
    const remedy =
      this.#suitable(group).length > 0
        ? 'the next change of one of them brings them together'
        : 'give them constraints that one node meets';
    const text = `${volumes} is in the memory of each node, and its users run on several, so they do not share its files: ${remedy}`;
    this.#draft.findings.warn({}, text, 'broken');
  }

  /** Returns the written paths at or above the binds of a service. */
  #foldersOf(spec: ServiceSpec): string[] {
    const own = nodeFoldersOf(spec);
    return [...new Set(this.#written.filter((folder) => own.some(({ path }) => isWithin(path, folder))))];
  }

  #isSameEverywhere(spec: ServiceSpec, path: string): boolean {
    const suitable = this.#suitable([spec]);
    const found = this.#survey.nodes.flatMap(
      ({ nodeId, paths }) => (suitable.includes(nodeId) && paths.get(path)) || [],
    );
    return found.includes('special') || (found.length > 0 && found.every((content) => content === 'network'));
  }

  /** A service stays where it has used its folders. The others go to one node if their constraints allow that. */
  #tieGroup(group: readonly ServiceSpec[]): void {
    const open: ServiceSpec[] = [];
    for (const spec of group.filter((each) => this.#foldersOf(each).length > 0)) {
      const { nodeIds, isTied } = this.#pastOf(spec);
      const [home, second] = nodeIds.filter((id) => this.#suitable([spec]).includes(id));
      // Without an answer, the folder of a running service may be a network file system.
      const isUnknown = home !== undefined && !this.#isSurveyed(spec, home);
      if (!isTied && (second !== undefined || isUnknown)) continue;
      if (home === undefined) open.push(spec);
      else this.#ties.set(spec, home);
    }
    const companions = group.filter((spec) => this.#foldersOf(spec).length === 0);
    if (open.length === 0 || this.#tieTogether(open, companions, group)) return;
    for (const spec of open) this.#tieTogether([spec], [], group);
  }

  #isSurveyed(spec: ServiceSpec, home: NodeId): boolean {
    const paths = this.#survey.nodes.find(({ nodeId }) => nodeId === home)?.paths;
    return this.#foldersOf(spec).every((path) => !path.startsWith('/') || paths?.has(path));
  }

  /** Returns the nodes on which a service has used these folders, or will by an earlier deployment that has not ended. */
  #pastOf(spec: ServiceSpec): { readonly nodeIds: readonly NodeId[]; readonly isTied: boolean } {
    const view = this.#view;
    const service = view.services.byName(spec.name);
    const queued = view.deployments.unfinishedOf(this.#draft.stack).flatMap((each) => each.spec.services);
    const folders = this.#foldersOf(spec);
    const earlier = [
      ...(service ? [service.spec] : []),
      ...queued.filter(({ name }) => name === spec.name),
    ].filter((each) =>
      nodeFoldersOf(each).some(({ path }) =>
        folders.some((own) => isWithin(path, own) || isWithin(own, path)),
      ),
    );
    const tied = earlier.flatMap((each) => tiedNodeOf(each) ?? []);
    if (tied.length > 0) return { nodeIds: tied.slice(0, 1), isTied: true };
    if (service === undefined || !earlier.includes(service.spec)) return { nodeIds: [], isTied: false };
    return { nodeIds: nodesOfTasks(view, service.spec), isTied: false };
  }

  /** Returns false if no node suits all. `companions` share volumes or namespaces with the services. */
  #tieTogether(
    specs: readonly ServiceSpec[],
    companions: readonly ServiceSpec[],
    group: readonly ServiceSpec[],
  ): boolean {
    const all = [...specs, ...companions];
    const suitable = this.#withSources(specs, this.#suitable(all));
    const folders = specs.flatMap((spec) => this.#foldersOf(spec));
    const withFiles = this.#nodesWith(folders, 'files');
    const bound = groupsOf(group, (spec) => this.#bondsOf(spec))
      .filter((each) => specs.some((spec) => each.includes(spec)))
      .flat();
    const others = this.#othersWith(folders);
    const [candidates] = [
      bound.flatMap((spec) => this.#ties.get(spec) ?? []),
      group.flatMap((spec) => this.#ties.get(spec) ?? []),
      others.flatMap((other) => tiedNodeOf(other) ?? []),
      this.#nodesWith(folders, 'network'),
      withFiles,
      all
        .flatMap((spec) => gatheringVolumesOf(this.#view, spec))
        .flatMap((name) => this.#view.volumes.get(name)?.data?.nodeId ?? []),
      [...companions, ...others].flatMap((spec) => nodesOfTasks(this.#view, spec)),
      suitable,
    ]
      .map((ids) => ids.filter((id) => suitable.includes(id)))
      .filter((ids) => ids.length > 0);
    const nodeId =
      candidates && (bestNodeOf(this.#view, this.#survey, all, candidates) ?? this.#leastUnfit(candidates));
    if (nodeId === undefined) return false;
    for (const spec of specs) this.#ties.set(spec, nodeId);
    this.#warnOfOtherFiles(folders, nodeId);
    return true;
  }

  /** Leaves out the nodes that would reject a task because the source of a bind mount is missing, unless all would. */
  #withSources(specs: readonly ServiceSpec[], nodeIds: readonly NodeId[]): readonly NodeId[] {
    const mounts = specs.flatMap(({ task }) => task.container.mounts ?? []);
    const needed = hostFoldersIn(mounts.filter(({ bind }) => !bind?.createMountpoint)).map(
      ({ path }) => path,
    );
    const lacking = this.#nodesWith(needed, 'missing');
    const others = nodeIds.filter((id) => !lacking.includes(id));
    return others.length > 0 ? others : nodeIds;
  }

  /** If no node has room, the plan's forecast tells what this one lacks. */
  #leastUnfit(candidates: readonly NodeId[]): NodeId | undefined {
    const isOpen = (id: NodeId): boolean => {
      const node = this.#view.nodes.get(id);
      return node?.status.state === 'ready' && node.spec.availability === 'active';
    };
    return candidates.find(isOpen) ?? candidates[0];
  }

  #warnOfOtherFiles(folders: readonly string[], nodeId: NodeId): void {
    const nameOf = (id: NodeId): string => nodeNameOf(this.#view.nodes, id);
    for (const path of new Set(folders)) {
      const others = this.#nodesWith([path], 'files').filter((id) => id !== nodeId);
      if (others.length > 0)
        this.#draft.findings.warn(
          {},
          `bind mount ${path} has files on ${others.map(nameOf).sort().join(', ')}, but tasks use the directory on ${nameOf(nodeId)}: to choose the node, add the constraint node.hostname==NODE`,
        );
    }
  }

  #nodesWith(folders: readonly string[], content: HostPathContent): NodeId[] {
    return this.#survey.nodes
      .filter(({ paths }) => folders.some((path) => paths.get(path) === content))
      .map(({ nodeId }) => nodeId);
  }

  #suitable(specs: readonly ServiceSpec[]): NodeId[] {
    const whole = wholeOf(this.#view);
    const isOffManagers = this.#survey.isConfined && !specs.every((spec) => this.#mayUseManagers(spec));
    const checks = specs.map(({ task }) => placementCheckOf(task));
    return [...whole.nodes.all()]
      .filter((node) => checks.every((check) => check(node)) && !(isOffManagers && countsAsManager(node)))
      .map(({ id }) => id);
  }

  /** A new service outside stacks has no project yet. */
  #mayUseManagers({ name }: ServiceSpec): boolean {
    const [whole, { stack }] = [wholeOf(this.#view), this.#draft];
    if (stack !== '') return mayUseManagers(whole, projectOfName(whole, 'stack', stack));
    const service = whole.services.byName(name);
    return service !== undefined && mayUseManagers(whole, projectOf(whole, 'service', service));
  }
}

function isChanged(view: StoreView, spec: ServiceSpec): boolean {
  const present = view.services.byName(spec.name);
  if (present === undefined) return true;
  // Autoscaling changes the number of replicas by itself.
  const isScaled = settingsOf(spec).replicasMax === undefined && !sameValue(present.spec.mode, spec.mode);
  return isScaled || changesTasks(present, spec) || changesPlace(view, spec);
}
