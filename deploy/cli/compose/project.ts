import type { Report } from '#proto/text/deployment-problems.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { FileFilter } from './checkout/checkout.ts';
import type { Place, StackState } from './folders/places.ts';
import type { Compose as Json } from './json.ts';
import type { ComposeModel, ComposeObject, ComposeService } from './model.ts';

/** Everything that the translation reads. */
export interface Project {
  readonly stack: string;
  readonly model: ComposeModel;
  /** The folder to which relative paths refer. */
  readonly directory: string;
  /** The owner of that folder. */
  readonly ownerUid?: number;
  /** All absolute names of that folder. */
  readonly spellings: readonly string[];
  /** By service: the targets of the binds whose source the file gives as a relative path. */
  readonly relativeBinds: ReadonlyMap<string, ReadonlySet<string>>;
  /** By absolute path. */
  readonly paths: ReadonlyMap<string, LocalPath>;
  /** By absolute path: the sources of binds that become volumes or images. */
  readonly places: ReadonlyMap<string, Place>;
  readonly running: StackState;
  /** The variables that secrets and configs name, if they are set. */
  readonly variables: ReadonlyMap<string, string>;
  /** The plain text of the secrets and configs that SOPS has encrypted, by absolute path. */
  readonly decrypted?: ReadonlyMap<string, Uint8Array>;
  /** The files that a preview may get; absent for other stacks. */
  readonly isTracked?: FileFilter | undefined;
  /** The value of `create_host_path` where Compose has printed `bind` without it. */
  readonly createsHostPaths: boolean;
}

export interface LocalFile {
  readonly kind: 'file';
  readonly data: Uint8Array;
  readonly mode: number;
  readonly uid: number;
  readonly gid: number;
  /** The file before its checkout's umask, line ends and spelling were undone. `name` is its path in a folder. */
  readonly onDisk?: { readonly data: Uint8Array; readonly mode: number; readonly name: string };
  /** The mode that it would get if Git tracked it. */
  readonly lenientMode?: number;
}

/** What the client has found at a path. The `reason` continues a sentence that begins with the path. */
export type LocalPath =
  | LocalFile
  | { readonly kind: 'folder'; readonly files: ReadonlyMap<string, LocalFile> }
  | { readonly kind: 'missing' | 'unusable'; readonly reason: string };

export interface MountJson extends Json {
  readonly Type: string;
  readonly Source?: string | undefined;
  readonly Target?: string | undefined;
  readonly ReadOnly?: boolean | undefined;
}

/** One service during its translation. */
export interface ServiceContext extends Report {
  readonly project: Project;
  /** The name in the Compose file. */
  readonly name: string;
  readonly service: ComposeService;
  /** For what several services would repeat. */
  readonly warnOfStack: Report['warn'];
}

export function servicesOf({ services = {} }: ComposeModel): [name: string, service: ComposeService][] {
  return Object.entries(services);
}

/** A service that is only built has the image name that Compose gives it, as far as that is a valid one. */
export function imageNameOf(model: ComposeModel, name: string, { image }: ComposeService): string {
  return image ?? `${model.name}-${name}`.toLowerCase().replace(/[._-]*[._][._-]+|-+[._]/g, '-');
}

/** Replaces dots, which Compose allows in the names of services and networks, and the cluster does not. */
export function withoutDots(name: string): string {
  return name.replaceAll('.', '-');
}

export function serviceNameOf({ stack }: Pick<Project, 'stack'>, name: string): string {
  return `${stack}_${withoutDots(name)}`;
}

/**
 * Returns the name in the cluster of a network, volume, secret or config. A name that Compose has derived from the project's
 * is derived from the stack's instead, which may have capital letters.
 */
export function objectNameOf({ stack, model }: Project, key: string, object: ComposeObject = {}): string {
  if (object.external) return object.name ?? key;
  return object.name === undefined || object.name === `${model.name}_${key}`
    ? `${stack}_${key}`
    : object.name;
}

export function withStackLabel({ stack }: Project, labels: LabelMap = {}): LabelMap {
  return { ...labels, [STACK_LABEL]: stack };
}
