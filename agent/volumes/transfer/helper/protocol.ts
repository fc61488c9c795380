/*
 * A pass makes the staging folder equal to the source. It has a confined helper process on each side:
 *
 * 1. The source sends a listing of all its files. Unless the pass is the last, it then syncs its file system.
 * 2. The target compares the listing with its staging folder and with the listing of the last complete pass. It deletes
 *    what the source no longer has, and answers with the positions of the entries that have changed.
 * 3. Both helpers replace themselves by rsync, which sends these entries whatever their times and sizes are.
 *
 * A copy on one node has a single helper (local.ts), which sees both folders.
 *
 * rsync's own comparison by size and time of modification would miss a rewrite within a second, a rewrite that restores the
 * time, and folders that exchange their names. A file's `version` reveals all of these. The source keeps no state and
 * compares no times of different passes by order, so neither a restart nor a step of its clock hides a change.
 */

/** rsync runs relative to this folder. With the volume as a subfolder, the volume's top folder is an entry like any other. */
export const BASE = '/volume';
export const TOP = 'data';
/** In a copy on one node: the source's BASE. */
export const LOCAL_SOURCE = '/source';
/** On the source: the paths that rsync sends. */
export const FILES_FROM = '/tmp/files';
/** On the target: the folder of the listings. */
export const LISTINGS = '/listings';
/** The listing of the last pass that was complete and synced. */
export const COPIED_LISTING = 'copied';
/**
 * The paths of COPIED_LISTING that later passes may have overwritten. The source can have the listed version there again,
 * if a folder gets its former name back.
 */
export const OVERWRITTEN = 'overwritten';
/** The listing of the current pass. */
export const NEXT_LISTING = 'next';
/** The failure of a helper whose peer has ended first. */
export const PEER_ENDED = 'the other side has ended the copy';

/** A file of any type. Listings have the order of `walk`. */
export interface Entry {
  /** Relative to BASE. One character for each byte (latin1), because names need not be UTF-8. */
  readonly path: string;
  /** The bits S_IFMT of the mode. */
  readonly type: number;
  /** Inode number and ctime. Empty if the file may change without getting a new version. */
  readonly version: string;
  readonly size: number;
  readonly mtimeSeconds: number;
  /** Space on the disk, for the whole inode. */
  readonly allocatedBytes: number;
  /** Hard links to the inode; 1 for a folder. */
  readonly links: number;
}

/** Free space that a copy may use. */
export interface Room {
  readonly bytes: number;
  readonly inodes: number;
}

export interface SourceInput {
  readonly side: 'source';
  readonly isLast: boolean;
  /** A file that has changed within this time before it is listed gets no version. */
  readonly settleMs: number;
}

export interface TargetInput {
  readonly side: 'target';
  readonly room: Room;
}

export interface LocalInput extends Omit<SourceInput, 'side'>, Omit<TargetInput, 'side'> {
  readonly side: 'local';
}

/** The first line of the target helper's standard output; rsync's progress follows. Sizes are those of regular files. */
export interface PassPlan {
  readonly totalBytes: number;
  readonly changedBytes: number;
  /** Only in a copy on one node: the source has provably not changed since the last complete pass began. */
  readonly isUnchanged?: boolean;
}
