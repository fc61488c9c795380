import type { Stored } from '../objects.ts';
import type { Maker } from './maker.ts';

/** A group of objects, in which users have roles. */
export interface Project extends Stored {
  /** The project's name. */
  readonly id: string;
  /** Host names that only this project may use; `*.example.com` stands for all names below. */
  readonly hosts: readonly string[];
  /** Published ports that only this project may use: `8080`, `9000-9099/udp`. */
  readonly ports: readonly string[];
  /** What its specs may contain beyond the allowed fields, such as `bind=/srv/data`. */
  readonly exceptions: readonly string[];
  readonly quota: Quota;
  /** Only an administrator can give it another stack. */
  readonly hasFixedStacks?: boolean;
  /** The hosts of its previews are directly below this one. */
  readonly previewDomain?: string;
  /** Its members may create only stacks that expire within this time. */
  readonly lifetimeMsMax?: number;
}

/** Upper limits for the sum over a project's services. Absent: no limit. */
export interface Quota {
  readonly nanoCpus?: number;
  readonly memoryBytes?: number;
  readonly replicas?: number;
}

/** Stacks and volumes are owned by name, also while they do not exist; the others by id. */
export type OwnedKind = 'stack' | 'volume' | 'service' | 'network' | 'secret' | 'config';

/** The project of one object, or the maker of a service's socket. */
export interface Owner extends Stored {
  /** See ownerKey(). */
  readonly id: string;
  /** Empty in the row of a socket. */
  readonly project: string;
  readonly maker?: Maker;
}

export function ownerKey(kind: OwnedKind, nameOrId: string): string {
  return `${kind}/${nameOrId}`;
}
