/* Decides what a deployment does to one path of a volume, from the project's version, the last one and the volume's. */

/** What is at a path: `folder`, `link TARGET`, `file SHA256`, or `other`. */
export type Content = string;
export const FOLDER = 'folder';

/** A path of the project. The mode counts as a change of the project, but a task may change it freely. */
export type Version = readonly [content: Content, mode: number];

export interface PathFacts {
  /** Absent if the project does not have the path any more. */
  readonly wanted: Version | undefined;
  /** What deployments have written; several versions if one of them was interrupted. */
  readonly written: readonly Version[];
  /** An earlier deployment has left the path, so the user may have deleted it since. */
  readonly wasLeft: boolean;
  /** The path is known to be the project's, and no data of its users. */
  readonly mayDelete: () => boolean;
  /** Reads the volume; undefined if nothing is there. */
  readonly current: () => Content | undefined;
}

/**
 * - keep: the project has not changed the path.
 * - record: the volume already has what the project wants.
 * - leave: the project does not have the path any more, but it may be data.
 * - conflict: both have changed it, and the task's version stays.
 */
export type Action = 'keep' | 'record' | 'write' | 'remove' | 'leave' | 'conflict';

export function actionFor({ wanted, written, wasLeft, mayDelete, current }: PathFacts): Action {
  if (wanted === undefined && !mayDelete()) return wasLeft ? 'keep' : 'leave';
  const [last, other] = wasLeft ? [] : written;
  if (wanted && last && other === undefined && last[0] === wanted[0] && last[1] === wanted[1]) return 'keep';
  const found = current();
  const isUntouched = written.some(([content]) => content === found);
  if (wanted === undefined) return isUntouched ? 'remove' : 'record';
  if (found === wanted[0] && (found === FOLDER || !isUntouched)) return 'record';
  return found === undefined || isUntouched ? 'write' : 'conflict';
}
