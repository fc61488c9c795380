import { mayTake } from '#proto/http/access.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { defaultBuildProject, imagePrefixOf } from '#proto/types/access/image-names.ts';
import { ownerKey } from '#proto/types/access/project.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the start of the names that a caller gives to the images of a stack; empty for an administrator. */
export function imagePrefixFor({ owners }: Pick<StoreView, 'owners'>, stack: string, caller: Caller): string {
  if (caller.rights.isAdministrator) return '';
  const owner = owners.get(ownerKey('stack', stack))?.project;
  const isOwn = owner !== undefined && mayTake(caller, 'build', owner);
  return imagePrefixOf(isOwn ? owner : defaultBuildProject(caller));
}
