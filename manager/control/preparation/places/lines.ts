import { humanSize } from '#proto/base/bytes.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import {
  hostFoldersOf,
  hostFoldersText,
  isWithin,
  nodeVolumesOf,
  tiedNodeOf,
} from '#proto/types/volumes/host-folders.ts';
import type { NamedMount } from '#proto/types/volumes/rules.ts';
import { nodeNameOf } from '../../../orchestrator/slots.ts';
import { FREEING_LABEL } from '../../../orchestrator/volumes/host-folders.ts';
import { hasSeveralTasks, spreadingOf } from '../../../orchestrator/volumes/sharing.ts';
import { commonMountsOf, gathersAt, isFollowable } from '../../../orchestrator/volumes/spec-groups.ts';
import type { StoreView } from '../../../store/view.ts';
import { nodesOfTasks } from './task-nodes.ts';

/* Says which services share a node for the sake of their data, and which do not share their data. */

interface Context {
  readonly view: StoreView;
  readonly stack: string;
}

/** Returns a line for each volume and host folder of the written ones among `specs`, if its place matters. */
export function placeLines(
  view: StoreView,
  stack: string,
  specs: readonly ServiceSpec[],
  writes: readonly { readonly spec: ServiceSpec }[],
): string[] {
  const written = writes.map(({ spec }) => spec);
  const names = new Set(written.flatMap(commonMountsOf).map(({ source }) => source));
  const paths = new Set(written.flatMap(hostFoldersOf).map(({ path }) => path));
  const all = specs.flatMap(hostFoldersOf).flatMap(({ path, writes }) => (writes ? path : []));
  const roots = [...new Set(all)].filter(
    (path) => !all.some((other) => other !== path && isWithin(path, other)),
  );
  const context = { view, stack };
  return [
    ...[...names].flatMap((name) => volumeLine(context, name, specs) ?? []),
    ...roots
      .filter((root) => [...paths].some((path) => isWithin(path, root)))
      .flatMap((root) => folderLine(context, root, specs) ?? []),
    ...[...new Set(written.flatMap(nodeVolumesOf).map(({ path }) => path))].flatMap((name) =>
      nodeVolumeLines(context, name, specs),
    ),
  ];
}

function nodeVolumeLines(context: Context, name: string, specs: readonly ServiceSpec[]): string[] {
  const users = specs.filter((spec) => nodeVolumesOf(spec).some(({ path }) => path === name));
  return [...Map.groupBy(users, tiedNodeOf)].flatMap(([nodeId, group]) => {
    const names = namesOf(context, group);
    if (nodeId === undefined)
      return areSeveralTasks(users)
        ? `${name}: each task of ${names} uses the directory on its own node`
        : [];
    return `${name}: its driver_opts tie ${names} to ${nodeNameOf(context.view.nodes, nodeId)}. For one on each node, give the volume the label shoal.volume.follow=false`;
  });
}

function volumeLine(context: Context, name: string, specs: readonly ServiceSpec[]): string | undefined {
  const { view } = context;
  const mountOf = (spec: ServiceSpec): NamedMount | undefined =>
    commonMountsOf(spec).find(({ source }) => source === name);
  const users = specs.filter(mountOf);
  const mounts = users.flatMap((spec) => mountOf(spec) ?? []);
  if (!areSeveralTasks(users) || view.volumes.get(name)?.copies.some(({ folder }) => folder?.hasDriver))
    return undefined;
  const perNode = `volume ${name}: each node has its own directory`;
  if (!mounts.every((mount) => isFollowable(view, mount)))
    return `${perNode}, because of shoal.volume.follow=false`;
  const apart = users.filter((spec, at) => !gathersAt(view, spec, mounts[at] as NamedMount));
  if (apart.length === 0)
    return `volume ${name}: all tasks of ${namesOf(context, users)} share it, and so run on one node. For a directory on each node, give the volume the label shoal.volume.follow=false`;
  const reasons = new Set(apart.map((spec) => whyApart(name, spec)));
  return `${perNode} for ${namesOf(context, apart)}, ${[...reasons].join('; ')}`;
}

function whyApart(volume: string, spec: ServiceSpec): string {
  const { label } = PLACE_SETTINGS.sharesVolumes;
  const setting = spreadingOf(spec) ?? (settingsOf(spec).sharesVolumes ? undefined : `${label}=false`);
  return setting
    ? `because of ${setting}`
    : `because several nodes have one already: "shoal volume merge ${volume}" makes them one`;
}

function folderLine(context: Context, root: string, specs: readonly ServiceSpec[]): string | undefined {
  const { view } = context;
  const users = specs.filter((spec) => hostFoldersOf(spec).some(({ path }) => isWithin(path, root)));
  const byNode = Map.groupBy(users, tiedNodeOf);
  const parts = [...byNode].flatMap(([nodeId, tied]) =>
    nodeId === undefined ? [] : `ties ${namesOf(context, tied)} to ${nodeNameOf(view.nodes, nodeId)}`,
  );
  const free = byNode.get(undefined) ?? [];
  if (free.length > 0)
    parts.push(
      `each task of ${namesOf(context, free)} uses the directory on its own node, which differs unless it is a network file system`,
    );
  else if (parts.length > 1) parts.push('these nodes do not share its files');
  const wayOut =
    free.length === 0 ? `. To let tasks run on any node, add ${FREEING_LABEL} to deploy.labels` : '';
  return `bind mount ${root}: ${parts.join('; ')}${wayOut}`;
}

function areSeveralTasks(specs: readonly ServiceSpec[]): boolean {
  return specs.length > 1 || specs.some(hasSeveralTasks);
}

function namesOf({ stack }: Context, specs: readonly ServiceSpec[]): string {
  return specs.map(({ name }) => shortName(stack, name)).join(', ');
}

/** Returns the danger if a service keeps a host folder, and its tasks leave the node that has the files. */
export function leftFolders(view: StoreView, before: ServiceSpec, after: ServiceSpec): string[] {
  const pathsOf = (spec: ServiceSpec): string[] =>
    [...hostFoldersOf(spec), ...nodeVolumesOf(spec).filter(({ isInMemory }) => !isInMemory)].map(
      ({ path }) => path,
    );
  const kept = pathsOf(after).some((path) => pathsOf(before).includes(path));
  const [was, is] = [before, after].map(tiedNodeOf);
  if (!kept || was === is) return [];
  const left = (was === undefined ? nodesOfTasks(view, before) : [was]).filter((id) => id !== is);
  if (left.length === 0) return [];
  const nameOf = (id: NodeId): string => nodeNameOf(view.nodes, id);
  const fate =
    is === undefined
      ? 'may now run on other nodes, and uses their directories'
      : `moves to ${nameOf(is)}, and uses the directory there`;
  return [
    `the files of ${hostFoldersText(before)} stay on ${left.map(nameOf).join(', ')}: the service ${fate}`,
  ];
}

/** Returns a danger for each volume at whose data a service is about to run, while other nodes have files under that name. */
export function hiddenFolders(
  view: StoreView,
  before: ServiceSpec | undefined,
  after: ServiceSpec,
): string[] {
  const known = before === undefined ? [] : commonMountsOf(before).map(({ source }) => source);
  return commonMountsOf(after).flatMap((mount) => {
    const { data, copies = [] } = view.volumes.get(mount.source) ?? {};
    const others = copies.filter(({ nodeId, folder }) => nodeId !== data?.nodeId && folder?.sizeBytes);
    if (
      known.includes(mount.source) ||
      !data?.nodeId ||
      others.length === 0 ||
      !gathersAt(view, after, mount)
    )
      return [];
    const list = others.map(
      ({ nodeId, folder }) => `${nodeNameOf(view.nodes, nodeId)} (${humanSize(folder?.sizeBytes ?? 0)})`,
    );
    return `the service gets volume ${mount.source} of ${nodeNameOf(view.nodes, data.nodeId)}, without the files on ${list.join(', ')}: "shoal volume merge ${mount.source}" adds them`;
  });
}
