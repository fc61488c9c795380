import type { Controller } from '../controller.ts';
import { EMPTY_PLAN } from '../plans.ts';

/** Enables the revision history of services. That takes a log entry, because the replay of earlier entries must keep none. */
export const revisionController: Controller = {
  name: 'kept revisions',
  plan({ cluster }) {
    return cluster === undefined || cluster.keepsRevisions
      ? EMPTY_PLAN
      : { changes: [{ kind: 'keepRevisions' }] };
  },
};
