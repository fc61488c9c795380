import { mayTake } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { defaultBuildProject, imagePrefixOf } from '#proto/types/access/image-names.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the start of the names that a caller gives to the images of a stack; empty for an administrator. */
export function imagePrefixFor(view: Pick<StoreView, 'owners'>, stack: string, caller: Caller): string {
  const project = buildProjectFor(view, stack, caller);
  return project === undefined ? '' : imagePrefixOf(project);
}

/** Returns the project in which a caller builds the images of a stack; undefined for an administrator. */
export function buildProjectFor(
  { owners }: Pick<StoreView, 'owners'>,
  stack: string,
  caller: Caller,
): string | undefined {
  if (caller.rights.isAdministrator) return undefined;
  const owner = owners.get(ownerKey('stack', stack))?.project;
  const isOwn = owner !== undefined && mayTake(caller, 'build', owner);
  return isOwn ? owner : defaultBuildProject(caller);
}
