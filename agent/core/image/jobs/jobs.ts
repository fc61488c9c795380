import type { Digest } from '#proto/image/digest.ts';
import type { CopyArgs, CopyResult } from '../copy/tree-copy.ts';
import type { HashArgs, HashResult } from '../copy/tree-hash.ts';
import type { CopyPartArgs } from '../copy/tree-jobs.ts';
import type { JobContext, PackedTree, PackResult } from './job-context.ts';
import type { CompressArgs } from './pack.ts';

/*
 * The jobs of the worker threads: all work of the image store and the builder that reads or writes many files or much
 * data. If a job fails, its target may be incomplete; the caller removes it.
 */

interface UnpackArgs {
  /** Path of the layer's blob, compressed or not. */
  readonly blob: string;
  /** Path of an empty folder to unpack into. */
  readonly target: string;
  /** Folders of the unpacked layers below, top first. */
  readonly lowers: readonly string[];
}

interface UnpackResult {
  /** Digest of the uncompressed archive. */
  readonly diffId: Digest;
  /** Total size of the unpacked files in bytes. */
  readonly contentBytes: number;
}

interface PackArgs {
  readonly tree: string;
  /** Path of the gzip-compressed archive to write. */
  readonly target: string;
  /** The tree is the upper folder of an overlay mount: convert overlayfs whiteouts to `.wh.` entries. */
  readonly whiteouts: boolean;
}

interface ExtractArgs {
  readonly archive: string;
  readonly target: string;
  readonly owner?: { readonly uid: number; readonly gid: number };
  /** See `TreeWriterOpts`. */
  readonly asChroot?: boolean;
}

/** Arguments and result of each job. */
export interface JobTypes {
  unpack: { args: UnpackArgs; result: UnpackResult };
  /** Returns the digest of a layer's uncompressed archive. */
  diffId: { args: { readonly blob: string }; result: Digest };
  /** Returns the digest of a file as it is. */
  digest: { args: Readonly<Record<'file' | 'algorithm', string>>; result: Digest };
  pack: { args: PackArgs; result: PackedTree };
  /** Compresses any tar archive into a layer blob. */
  compress: { args: CompressArgs; result: PackResult };
  /** Like `compress`, and in the same pass unpacks the archive into the empty folder `tree`, as a layer without a base. */
  import: { args: Readonly<Record<'archive' | 'target' | 'tree', string>>; result: PackedTree };
  extract: { args: ExtractArgs; result: { readonly contentBytes: number } };
  remove: { args: { readonly path: string }; result: undefined };
  /** Returns the size of all files below a folder in bytes; with `filesOnly`, without symbolic links. */
  measure: { args: { readonly path: string; readonly filesOnly?: boolean }; result: number };
  hash: { args: HashArgs; result: HashResult };
  copy: { args: CopyArgs; result: CopyResult };
  /** Runs one part of a folder copy that `copy` has prepared: either copies the files or packs the layer's archive. */
  copyPart: { args: CopyPartArgs; result: PackedTree | undefined };
}

export type JobKind = keyof JobTypes;

export type JobTable = {
  readonly [K in JobKind]: (args: JobTypes[K]['args'], context: JobContext) => Promise<JobTypes[K]['result']>;
};

/** A message from the main thread to a worker. */
export interface JobRequest {
  readonly kind: JobKind;
  readonly args: unknown;
  /** Shared memory with one 32-bit number, which the main thread sets to 1 to cancel the job. */
  readonly cancelled: SharedArrayBuffer;
}

/** A message from a worker to the main thread. */
export type JobMessage =
  | { readonly type: 'progress'; readonly bytes: number }
  | { readonly type: 'done'; readonly result: unknown }
  | { readonly type: 'failed'; readonly message: string; readonly code?: string; readonly stack?: string };
