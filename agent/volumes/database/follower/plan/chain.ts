import type { VolumeStamp } from '#proto/types/volumes/stamp.ts';

/** The chains of two volumes may have the same id. */
export interface ChainKey {
  readonly volume: string;
  readonly chainId: string;
}

/** What a node has stored about its directory with the log of one chain. */
export interface StoredChain extends ChainKey {
  /** The data whose log it was when the chain began. */
  readonly stamp: VolumeStamp;
  /** The names of the oldest and the newest segment that the directory must have; absent before the first. */
  readonly range?: { readonly first: string; readonly last: string };
  /** A replay has begun, so no follower runs again, whatever a manager that is behind may say. */
  readonly isClosed?: boolean;
  /** Why the chain cannot continue. */
  readonly fault?: string;
}

/** One file of a log. */
export interface Segment {
  /** Names sort in the order of the log. */
  readonly name: string;
  /** The name of its file, which changes when the follower has completed it. */
  readonly file: string;
  readonly bytes: number;
  /** The follower still writes to it. */
  readonly isPartial: boolean;
}

/** Sorts before every segment's name. */
export const FIRST_SEGMENT = '';
