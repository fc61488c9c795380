import type { NodeId } from '#proto/types/ids.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { nodeVolumesOf, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { hasSeveralTasks } from '../../../orchestrator/volumes/sharing.ts';
import { gatheringVolumesOf, groupsOf } from '../../../orchestrator/volumes/spec-groups.ts';
import type { StoreView } from '../../../store/view.ts';
import type { SpecsDraft } from '../request.ts';
import { changesPlace } from './shared-volumes.ts';
import { nodesOfTasks } from './task-nodes.ts';

/* Tasks share the files of a volume in memory, such as a tmpfs, only on one node. */

const { label: SHARED_LABEL } = PLACE_SETTINGS.sharesVolumes;

/**
 * Returns the volumes in memory of `specs` that several tasks share, also with `others`, unless followed volumes keep those
 * together: they can then move.
 */
export function sharedMemoryOf(
  view: StoreView,
  specs: readonly ServiceSpec[],
  others: readonly ServiceSpec[],
): string[] {
  const pathsOf = (spec: ServiceSpec): string[] =>
    nodeVolumesOf(spec).flatMap(({ path, isInMemory }) => (isInMemory ? path : []));
  const mayBeApart = (spec: ServiceSpec): boolean =>
    spec.labels?.[SHARED_LABEL] !== undefined && !settingsOf(spec).sharesVolumes;
  const all = [...specs, ...others];
  return [...new Set(specs.flatMap(pathsOf))].filter((path) => {
    const users = all.filter((spec) => pathsOf(spec).includes(path) && !mayBeApart(spec));
    const groups = groupsOf(all, (spec) => gatheringVolumesOf(view, spec));
    const areTogether = groups.some((group) => users.every((spec) => group.includes(spec)));
    return (users.length > 1 || users.some(hasSeveralTasks)) && !areTogether;
  });
}

/**
 * A deployment can neither move nor tie the `others` that use a volume. `homes` are the nodes of its own users. Refuses to take
 * one away from those that are tied.
 */
export function checkOthersApart(
  { view, findings }: SpecsDraft,
  path: string,
  homes: ReadonlyMap<ServiceSpec, NodeId>,
  others: readonly ServiceSpec[],
): void {
  const apart = others.filter((other) => [...homes.values()].some((id) => id !== tiedNodeOf(other)));
  if (apart.length === 0) return;
  const nodes = apart.flatMap((other) => tiedNodeOf(other) ?? nodesOfTasks(view, other));
  const isSplit = new Set([...homes.values(), ...nodes]).size > 1;
  const names = apart.map(({ name }) => name).join(', ');
  const state = isSplit ? 'on another node, without its files' : 'free to move away from its files';
  const text = `${path} is in the memory of one node, and this deployment leaves ${names} ${state}: deploy all its users together`;
  const moved =
    isSplit && apart.some(tiedNodeOf) && [...homes.keys()].find((spec) => changesPlace(view, spec));
  if (moved) findings.add({ service: moved.name, key: 'deploy.placement.constraints' }, text);
  else findings.warn({}, text, isSplit ? 'broken' : 'warning');
}
