import { posix } from 'node:path';
import { isWithin } from '#proto/types/volumes/host-folders.ts';
import type { MountJson, ServiceContext } from './project.ts';

/* Managers accept any targets, as in Swarm, and each task would then fail. */

/** A template may yield an absolute path. */
export function checkTarget({ refuse }: ServiceContext, key: string, target: string): void {
  if (target.startsWith('{{') || isBelowRoot(target)) return;
  const hint = /^[a-z]:/i.test(target)
    ? ': Compose reads a single letter as a drive of Windows, so give the volume a longer name'
    : '';
  refuse(key, `expected an absolute path below / as the target, found ${JSON.stringify(target)}${hint}`);
}

function isBelowRoot(path: string): boolean {
  return path.startsWith('/') && posix.normalize(path) !== '/';
}

/** Refuses two mounts at one path, and anything inside a mounted file. `files` are the paths of secrets and configs. */
export function checkTargetsFit(
  { refuse }: ServiceContext,
  mounts: readonly MountJson[],
  files: readonly string[],
): void {
  const targets = mounts.flatMap(({ Target = '' }) => (isBelowRoot(Target) ? posix.resolve(Target) : []));
  for (const [target, same] of Map.groupBy(targets, (each) => each))
    if (same.length > 1)
      refuse(
        'volumes',
        `expected one mount at ${target}, found ${same.length}: remove one, or change its target`,
      );
  for (const target of [...targets, ...files]) {
    const file = files.find((each) => each !== target && isWithin(target, each));
    if (file !== undefined)
      refuse(
        'volumes',
        `expected a directory above ${target}, but ${file} is a mounted file: change one of the two targets`,
      );
  }
}
