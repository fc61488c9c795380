import type { VolumeBackup } from './backup-state.ts';

/*
 * All keys of a repository of restic open all its data. So a location that uses the swarm's password has two parts, each a
 * repository of its own. Only managers open the part `managers`. Workers get a derived password for the part `volumes`.
 *
 * A location is one undivided repository if a volume has a password of its own, or if a release before 0.7.0 has written to it.
 */

export const PARTS = ['managers', 'volumes'] as const;
export type Part = (typeof PARTS)[number];

export function partAt(location: string, part: Part): string {
  return `${location}/${part}`;
}

/** Whether a backup was written to a location, or to one of its parts. */
export function isAt(backup: VolumeBackup | undefined, location: string): boolean {
  return [location, ...PARTS.map((part) => partAt(location, part))].includes(backup?.repository ?? '');
}
