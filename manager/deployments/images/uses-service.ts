import type { Implementation } from '#proto/rpc/types.ts';
import { freshView } from '../../api/handlers.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';
import { usedImages } from '../plan/images/uses.ts';

/** Limit on the users that a reply names for one image. */
const USERS_MAX = 3;

/** Tells nodes which of their images are in use (proto/images.proto). A node learns nothing about a digest that it does not name. */
export function imageUsesService(
  modules: Pick<ClusterApiModules, 'manager' | 'clock'>,
): Implementation<'ImageUses'> {
  return {
    async find({ digests }, { signal }) {
      const used = usedImages(await freshView(requireManager(modules), modules.clock, signal));
      const asked = new Set(digests);
      const found = [...used].filter(([digest]) => asked.has(digest));
      return {
        uses: found.map(([digest, { references, users }]) => ({
          digest,
          references: [...references],
          usedBy: listOf([...users]),
        })),
      };
    },
  };
}

function listOf(users: readonly string[]): string {
  const more = users.length > USERS_MAX ? ` and ${users.length - USERS_MAX} more` : '';
  return users.slice(0, USERS_MAX).join(', ') + more;
}
