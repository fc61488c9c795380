import { codeOf } from '#proto/base/errors.ts';
import { lackOfRight, mayTake } from '#proto/http/access.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import { findNetwork, findSecretOrConfig, findService, findTask } from '../control/lookup.ts';
import { findVolume } from '../orchestrator/volumes/operations/requests.ts';
import { type StoreView, wholeOf } from '../store/view.ts';
import { stacksIn } from './names.ts';
import { scopedView } from './scoped-view.ts';

/** By the word in a request's path. Each throws NOT_FOUND, or returns undefined, for an object that the view does not have. */
const PROJECT_OF: Readonly<Record<string, (view: StoreView, ref: string) => string | undefined>> = {
  services: (view, ref) => projectOf(view, 'service', findService(view, ref)),
  tasks: (view, ref) => projectOf(view, 'service', findService(view, findTask(view, ref).serviceId)),
  networks: (view, ref) => projectOf(wholeOf(view), 'network', findNetwork(view, ref)),
  secrets: (view, ref) => projectOf(view, 'secret', findSecretOrConfig(view, 'secret', ref)),
  configs: (view, ref) => projectOf(view, 'config', findSecretOrConfig(view, 'config', ref)),
  volumes: (view, ref) => projectOfName(view, 'volume', findVolume(view, ref).id),
  stacks: (view, ref) => stacksIn(view).get(ref),
};

/**
 * Returns the error for a request that has failed. A handler finds only objects on which the caller may take the action, so
 * for one that the caller can merely view, the missing right takes the place of "not found".
 */
export function withMissingRight(error: unknown, view: StoreView, request: ApiRequest): unknown {
  const { caller, action } = request;
  if (codeOf(error) !== 'NOT_FOUND' || caller.rights.isAdministrator) return error;
  const project = visibleProjectOf(scopedView(view, caller, 'view'), request);
  if (project === undefined || mayTake(caller, action, project) || !mayTake(caller, 'view', project))
    return error;
  return lackOfRight(caller, action, request.ref, project);
}

function visibleProjectOf(view: StoreView, { target, ref }: ApiRequest): string | undefined {
  const [, kind = ''] = /^(?:\/v[\d.]+)?(?:\/shoal)?\/(\w+)\//.exec(target) ?? [];
  try {
    return PROJECT_OF[kind]?.(view, ref);
  } catch {
    return undefined;
  }
}
