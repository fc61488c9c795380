import type { FileReferenceJson, MountJson } from '#proto/api/docker.ts';
import type { SentFiles } from '#proto/api/node.ts';
import type { StackWarning } from '#proto/text/deployment-problems.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import type { FolderManifest } from '#proto/types/volumes/folders.ts';
import type { Entry } from './entries.ts';

/* Where the paths of a project are in the cluster. */

/** Files that are sent as an image. */
export interface Upload {
  /** Such as `./conf`. */
  readonly shown: string;
  /** `NAME:TAG`. The tag of the project's files is their number and their fingerprint. */
  readonly image: string;
  readonly entries: readonly Entry[];
  /** It is no part of the tag, so that checkouts with and without Git replace no task. */
  readonly manifest?: FolderManifest;
  /** The manifest deletes files, so an image of the same tag will not do. */
  readonly isForced?: boolean;
}

/** A volume that stands for a folder or file of the project. */
export interface FolderVolume {
  readonly name: string;
  /** Relative to the project's folder. */
  readonly folder: string;
  /** Those of `x-shoal-labels`. */
  readonly labels: LabelMap;
  /** The image that an empty volume starts with. */
  readonly dataImage?: string | undefined;
}

/** Absent from `Project.places`: small files, which travel as configs. */
export type Place =
  InImage | InVolume | AroundVolumes | { readonly kind: 'unusable'; readonly reason: string };

interface Mounted {
  /** The other volumes that lie in the path, by their paths relative to it. */
  readonly inner: ReadonlyMap<string, InVolume>;
}

/** A read-only folder that this machine lacks. It has only the volumes in it. */
interface AroundVolumes extends Mounted {
  readonly kind: 'missing';
}

interface InImage extends Mounted {
  readonly kind: 'image';
  readonly image: string;
}

export interface InVolume extends Mounted {
  readonly kind: 'volume';
  readonly volume: FolderVolume;
  readonly subpath: string;
  /** The project's files for this path; absent if it has none. */
  readonly image?: string | undefined;
  /** `UID:GID:MODE` of the folder on this machine. */
  readonly owner?: string | undefined;
  readonly notes: readonly StackWarning[];
}

/** The files that a volume has got, or why they are unknown. */
export type SentAnswer = SentFiles | { readonly failure: string };

/** What the cluster has of a stack, as far as the translation of its files depends on it. */
export interface StackState {
  /** Its services, by their full names. */
  readonly services: ReadonlyMap<string, RunningService>;
  /** All volumes, by their names. */
  readonly volumes: ReadonlyMap<string, RunningVolume>;
  readonly sentFilesOf?: (volume: string) => Promise<SentAnswer>;
}

interface RunningService {
  readonly isJob: boolean;
  readonly mounts: readonly MountJson[];
  readonly configTargets: readonly string[];
  readonly references?: Readonly<Record<'secrets' | 'configs', readonly FileReferenceJson[]>>;
}

interface RunningVolume {
  readonly sizeBytes: number;
  /** The folder that it stands for, and the images with the version of its files, by subpath. */
  readonly folder?: string | undefined;
  readonly files?: Readonly<Record<string, string>> | undefined;
}

export const NEW_STACK: StackState = { services: new Map(), volumes: new Map() };

/** The values of `x-shoal-path`, an extension of a bind in the long syntax. */
export const PATH_KINDS = ['files', 'data', 'empty', 'host'] as const;
export type PathKind = (typeof PATH_KINDS)[number];
