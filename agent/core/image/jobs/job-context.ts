import type { Digest } from '#proto/image/digest.ts';

/** Lets a running job report its progress and notice its cancellation. */
export interface JobContext {
  /** Throws if the job was cancelled. Jobs call this between long steps. */
  check(): void;
  /** Reports the total number of input bytes read so far. */
  progress(bytes: number): void;
}

export interface PackResult {
  readonly diffId: Digest;
  /** Digest of the compressed archive. */
  readonly digest: Digest;
  readonly size: number;
}

export interface PackedTree extends PackResult {
  /** Total size of the packed files in bytes. */
  readonly contentBytes: number;
}
