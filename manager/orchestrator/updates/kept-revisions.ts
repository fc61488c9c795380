import { isOlderEngine } from '#proto/types/version.ts';
import type { Controller } from '../controller.ts';
import { EMPTY_PLAN } from '../plans.ts';

/** The first release that keeps the revisions of services. */
const SINCE = '0.3.0';

/**
 * Starts to keep the revisions of services when every node runs a release that can read them: in a new cluster as soon as its
 * first node has described itself. From then on no node can return to an older release.
 */
export const revisionController: Controller = {
  name: 'kept revisions',
  plan({ cluster, nodes }) {
    if (cluster === undefined || cluster.keepsRevisions) return EMPTY_PLAN;
    for (const { description } of nodes.all())
      if (description === undefined || isOlderEngine(description.engine.version, SINCE)) return EMPTY_PLAN;
    return { changes: [{ kind: 'keepRevisions' }] };
  },
};
