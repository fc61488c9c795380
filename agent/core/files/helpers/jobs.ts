import { mountVolume, unmountVolume } from '../../linux/files/volume-mount.ts';
import { accountsIn } from '../accounts.ts';
import { sentFiles } from '../folders/fill-record.ts';
import { syncFolder } from '../folders/sync-job.ts';
import { inspectVolume } from '../volume-state.ts';
import {
  changesOf,
  copyLayer,
  exportRoot,
  exportRunning,
  fillVolume,
  readPath,
  statPath,
  writeArchive,
} from './copy-jobs.ts';
import { hostPathContent } from './host-path-job.ts';
import { mergeArchive } from './merge-job.ts';
import { measureFolder, mountPart, probePath } from './path-jobs.ts';

/** The jobs of helper processes. Arguments and results must survive JSON. */
export const JOBS = {
  probe: probePath,
  hostPath: hostPathContent,
  mountPart,
  inspectVolume,
  measure: measureFolder,
  mountVolume,
  unmountVolume,
  accounts: (root: string) => accountsIn(root),
  stat: statPath,
  read: readPath,
  write: writeArchive,
  export: exportRoot,
  exportRunning,
  changes: changesOf,
  fill: fillVolume,
  copyLayer,
  syncFolder,
  sentFiles,
  merge: mergeArchive,
};

export type JobKind = keyof typeof JOBS;
export type JobArgs<K extends JobKind> = Parameters<(typeof JOBS)[K]>[0];
export type JobResult<K extends JobKind> = Awaited<ReturnType<(typeof JOBS)[K]>>;

export interface JobRequest {
  readonly kind: JobKind;
  readonly args: unknown;
}

/** The answer to a request. `isLast`: the helper exits after it. */
export interface JobAnswer {
  readonly type: 'answer';
  readonly result?: unknown;
  /** `code` is present for a ShoalError. */
  readonly failure?: { readonly message: string; readonly code?: string };
  readonly isLast: boolean;
}

/** A helper reports progress when it begins a job, and then at intervals, with the bytes written so far. */
export type JobMessage = JobAnswer | { readonly type: 'progress'; readonly writtenBytes: number };
