import { withStoredPhase } from '#proto/types/volumes/phases.ts';
import type { RowOf, TableName } from './schema.ts';

const UNHASHED_OF_STANDBY = { writers: undefined, mark: undefined };

/** Leaves out the fields that managers of older releases drop without harm, and names phases as they do. */
const HASHED: { readonly [T in TableName]?: (row: RowOf<T>) => object } = {
  task: (row) => {
    return {
      ...row,
      status: {
        ...row.status,
        fault: undefined,
        openPorts: undefined,
        oomKill: undefined,
        writes: undefined,
        hasListened: undefined,
        hasWrittenFiles: undefined,
      },
    };
  },
  service: (row) => {
    const { update } = row;
    return { ...row, update: update && { ...update, placedBefore: undefined } };
  },
  node: (row) => {
    const { description } = row;
    return {
      ...row,
      firstStarts: undefined,
      description: description && { ...description, routedSubnets: undefined },
    };
  },
  volume: (row) => {
    const { data, operation, lastBackup, copies, standby } = row;
    return {
      ...row,
      sharedLabels: undefined,
      files: undefined,
      firstStart: undefined,
      lastPause: undefined,
      servedAtMs: undefined,
      servedTaskIds: undefined,
      mark: undefined,
      lastBackup: lastBackup && { ...lastBackup, isMissing: undefined, series: undefined, mark: undefined },
      losses: undefined,
      copies: copies.map((copy) => ({
        ...copy,
        folder: copy.folder && { ...copy.folder, mark: undefined, isOutdated: undefined },
        asides: copy.asides.map((aside) => ({ ...aside, lossId: undefined, mark: undefined })),
      })),
      data: data && {
        ...data,
        replacement: undefined,
        isUnconfirmed: undefined,
        isHeldBack: undefined,
        copyCheck: undefined,
        newerCopy: undefined,
      },
      standby: standby && { ...standby, ...UNHASHED_OF_STANDBY },
      operation: operation && {
        ...withStoredPhase(operation),
        group: undefined,
        status: operation.status && {
          ...operation.status,
          mark: undefined,
          backup: operation.status.backup && { ...operation.status.backup, series: undefined },
        },
        standby: operation.standby && { ...operation.standby, ...UNHASHED_OF_STANDBY },
      },
    };
  },
  cluster: (row) => {
    const { backup } = row;
    const last = backup?.last && {
      ...backup.last,
      isMissing: undefined,
      lacksImages: undefined,
      series: undefined,
    };
    return { ...row, line: undefined, backup: backup && { ...backup, last } };
  },
  deployment: (row) => {
    const { status } = row;
    const changed = status.changed.map((entry) => ({
      ...entry,
      hasRun: undefined,
      isKept: undefined,
      isDeferred: undefined,
      isCutShort: undefined,
      wasStep: undefined,
    }));
    const ofFiles = { writesFiles: undefined, files: undefined, filesBefore: undefined };
    return {
      ...row,
      status: {
        ...status,
        changed,
        movedPorts: undefined,
        keptStarts: undefined,
        unjudged: undefined,
        ...ofFiles,
      },
    };
  },
  revision: (row) => ({ ...row, author: undefined, verdict: undefined, isRestart: undefined }),
};

/** Returns what counts of a row for the hash of the state. */
export function hashed<T extends TableName>(table: T, row: RowOf<T>): object {
  return HASHED[table]?.(row) ?? row;
}
