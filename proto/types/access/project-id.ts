import type { Project } from './project.ts';
import { DEFAULT_PROJECT } from './rights.ts';

/*
 * Logs, events and the history of load outlive their project, and its name can be used again. They therefore record the
 * project's id, `NAME@CREATED_AT_MS`. Releases before 0.7.0 have recorded only the name.
 */

export interface ProjectRows {
  readonly projects: { get(name: string): Pick<Project, 'createdAtMs'> | undefined };
}

/** Returns the id of the project that has this name now. The default project cannot be removed, so its name is its id. */
export function projectIdOf({ projects }: ProjectRows, name: string): string {
  const row = name === DEFAULT_PROJECT ? undefined : projects.get(name);
  return row === undefined ? name : `${name}@${row.createdAtMs}`;
}

/** Returns the name in a project's id. */
export function projectNameOf(id: string): string {
  return id.split('@', 1)[0] as string;
}

/** Whether a record from the time `atMs` is of the project with this id. A record of only a name must not be older than the project. */
export function isOfProject(id: string, recorded: string, atMs: number): boolean {
  const [name, createdAtMs = 0] = id.split('@');
  return recorded === id || (recorded === name && atMs >= Number(createdAtMs));
}
