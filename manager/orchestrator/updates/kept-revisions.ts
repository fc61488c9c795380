import { isOlderEngine } from '#proto/types/version.ts';
import type { Controller } from '../controller.ts';
import { EMPTY_PLAN } from '../plans.ts';

/** The first release that keeps the revisions of services. */
const SINCE = '0.3.0';

/**
 * Enables the revision history of services once every node runs a release that can read it. In a new cluster, that is when
 * the first node has reported its description. From then on no node can be downgraded to a release before `SINCE`.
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
