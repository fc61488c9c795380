import type { ImageJson, ListedContainerJson, VolumeJson } from '#proto/api/docker.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { familiarName, tryParseReference, withDefaultTag } from '#proto/image/reference.ts';
import { isLost } from '#proto/text/volumes.ts';
import { imagePrefixOf } from '#proto/types/access/image-names.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { type LabelMap, type ServiceSpec, TASK_LABEL } from '#proto/types/specs.ts';
import { isLocalDriver, mountedKindOf, mountsNothing } from '#proto/types/volumes/driver-options.ts';
import {
  cannotLeaveText,
  hostFoldersIn,
  hostFoldersOf,
  isWithin,
  tiedNodeOf,
} from '#proto/types/volumes/host-folders.ts';

/* Finds the data that would be lost with a node. Pure. */

/** What the managers know, and what the node's own daemon lists. */
export interface Holdings {
  readonly nodeId: string;
  /** As the views of volumes name the node. */
  readonly name: string;
  /** The names and addresses of its server. */
  readonly hosts: readonly string[];
  readonly volumes: readonly VolumeView[];
  readonly services: readonly ServiceSpec[];
  readonly swarmLabels: LabelMap;
  readonly usedImages: readonly string[];
  readonly dataRoot: string;
  readonly localVolumes: readonly VolumeJson[];
  readonly containers: readonly ListedContainerJson[];
  readonly images: readonly ImageJson[];
  /** The directories of volumes that the daemon does not list, because they are of another `userns-remap`. */
  readonly hiddenVolumes: readonly string[];
}

export interface OnlyCopy {
  /** The data and the remedy. */
  readonly text: string;
  /** The name for `--discard`; absent if the cluster depends on the data. */
  readonly key?: string;
  /** It counts only if the node's own disks have files there. */
  readonly path?: string;
  /** The name of a followed volume, which a drain may move. */
  readonly volume?: string;
}

export function onlyCopiesOf(holdings: Holdings): OnlyCopy[] {
  const { nodeId, name, volumes, services, localVolumes, containers, hiddenVolumes } = holdings;
  return [
    ...volumes.flatMap((volume) => ofFollowed(volume, holdings)),
    ...services
      .filter((spec) => tiedNodeOf(spec) === nodeId)
      .map((spec) => ({ text: cannotLeaveText(spec, name) })),
    ...localVolumes.flatMap((volume) => ofLocal(volume, holdings) ?? []),
    ...hiddenVolumes.map((path) => ({
      key: path,
      path,
      text: `${path} is a volume of another userns-remap`,
    })),
    ...containers.filter(({ Labels }) => Labels?.[TASK_LABEL] === undefined).map(ofPlainContainer),
    ...ofHostFolders(holdings),
    ...ofRepositories(holdings),
    ...ofImages(holdings),
  ];
}

function ofFollowed(volume: VolumeView, { nodeId, name }: Holdings): OnlyCopy[] {
  const {
    Name,
    Standby,
    Operation,
    Losses,
    CannotMove = `move it with "shoal volume move ${Name}"`,
  } = volume;
  const needsStandby = isLost(volume) || Operation?.Kind === 'failover';
  return [
    hasDataOn(volume, nodeId) && { volume: Name, text: `volume ${Name} has its data there: ${CannotMove}` },
    Standby?.Node === name &&
      needsStandby && {
        text: `volume ${Name} is lost, and has its standby copy there: bring ${volume.Node} back, or run "shoal volume failover ${Name}"`,
      },
    Operation?.Node === name &&
      !hasDataOn(volume, nodeId) && {
        text: `the ${Operation.Kind} of volume ${Name} is in progress there: wait for its end`,
      },
    Losses.some(({ Node }) => Node === name) && {
      text: `volume ${Name} may lack writes that are only there: get them back as "shoal status" says, or run "shoal volume acknowledge ${Name}"`,
    },
  ].filter((copy) => copy !== false);
}

function hasDataOn({ NodeID, State }: VolumeView, nodeId: string): boolean {
  return NodeID === nodeId && State !== 'new';
}

function ofLocal(
  { Name: key, Driver, Options, Scope, Mountpoint: path }: VolumeJson,
  holdings: Holdings,
): OnlyCopy | undefined {
  const { nodeId, name, volumes, containers } = holdings;
  if (!isLocalDriver(Driver))
    return Scope === 'global'
      ? undefined
      : { key, text: `the plugin ${Driver} may keep volume ${key} there` };
  if (!mountsNothing(Driver, Options ?? {}))
    return mountedKindOf(Options ?? {}) === 'disk'
      ? { key, text: `volume ${key} is on a disk of the node` }
      : undefined;
  if (volumes.some((volume) => volume.Name === key && hasDataOn(volume, nodeId))) return undefined;
  const users = containers.filter(({ Mounts }) => Mounts.some(({ Name }) => Name === key)).map(nameOf);
  for (const volume of volumes) {
    const aside = volume.Copies.find(({ Node, Path }) => Node === name && Path === path);
    // What a move has left would expire anyway.
    if (aside?.Until && volume.Followed && !isLost(volume) && users.length === 0) return undefined;
    if (aside) return { key, path, text: `${key} has data of volume ${volume.Name} that was set aside` };
  }
  return {
    key,
    path,
    text: `volume ${key}${users[0] ? ` of ${users[0]}` : ''} has files that no drain moves`,
  };
}

function nameOf({ Names, Id }: ListedContainerJson): string {
  return Names[0]?.slice(1) ?? Id;
}

function ofPlainContainer(container: ListedContainerJson): OnlyCopy {
  const key = nameOf(container);
  return { key, text: `container ${key} belongs to no service, so it and its files do not move` };
}

function ofHostFolders({ services, containers, localVolumes, dataRoot }: Holdings): OnlyCopy[] {
  const sources = [
    ...containers.flatMap(({ Mounts }) =>
      Mounts.filter(({ Type, RW }) => Type === 'bind' && RW).map(({ Source }) => Source),
    ),
    ...localVolumes.map(({ Options }) =>
      Options && mountedKindOf(Options) === 'bind' ? Options['device'] : undefined,
    ),
  ];
  const mounts = sources.map((source = '') => ({ type: 'bind', source, target: source }) as const);
  const written = [...services.flatMap(hostFoldersOf), ...hostFoldersIn(mounts)].filter(
    ({ path, writes }) => writes && !isWithin(path, dataRoot),
  );
  return [...new Set(written.map(({ path }) => path))].map((path) => ({
    key: path,
    path,
    text: `the bind mount ${path} has files`,
  }));
}

function ofRepositories({ swarmLabels, volumes, hosts }: Holdings): OnlyCopy[] {
  const locations = [swarmLabels, ...volumes.map(({ Settings }) => Settings)].flatMap(
    (labels) => labels[INHERITED_SETTINGS.backupRepository.label] ?? [],
  );
  return [...new Set(locations)].flatMap((key): OnlyCopy[] => {
    const text = `the backups of the repository ${key} are there`;
    if (key.startsWith('/')) return [{ key, path: key, text }];
    const host = /^\w+:(?:https?:)?(?:\/\/)?(?:[^@/]*@)?([^:/]+)/.exec(key)?.[1];
    return host !== undefined && hosts.includes(host) ? [{ key, text }] : [];
  });
}

/** The leader copies the images in use. One with a digest in its names was pulled or pushed. */
function ofImages({ images, usedImages }: Holdings): OnlyCopy[] {
  const used = new Set(usedImages.map(tagOf));
  const isKept = (tag: string): boolean =>
    used.has(tagOf(tag)) || tag.startsWith(imagePrefixOf('project.folders'));
  const tags = images
    .filter(({ RepoDigests, RepoTags }) => !RepoDigests?.length && !RepoTags?.some(isKept))
    .flatMap(({ RepoTags }) => RepoTags ?? []);
  return tags.length === 0
    ? []
    : [
        {
          key: 'images',
          text: `these images were built or loaded there, and the cluster keeps no copy: ${tags.sort().join(', ')}`,
        },
      ];
}

function tagOf(image: string): string {
  const reference = tryParseReference(image.replace(/@.*/, ''));
  return reference ? familiarName(withDefaultTag(reference)) : image;
}
