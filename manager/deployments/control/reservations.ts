import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { isJob, type ServiceSpec, type UpdateConfig } from '#proto/types/specs.ts';
import { derivedPathsOf } from '../../control/preparation/lasting-volumes.ts';
import { isUnchanged } from '../../orchestrator/wanted-spec.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/**
 * Lets a service that reserves CPU or memory start first wherever there is room for both tasks. A running service keeps its
 * order until its next change, so that unchanged files deploy nothing.
 */
export function withOrderByRoom({ view }: StackDraft, request: StackRequest, spec: ServiceSpec): ServiceSpec {
  const { name, labels, update, rollback } = spec;
  if (!request.startsFirstIfRoom?.includes(name)) return spec;
  if (isJob(spec.mode) || derivedPathsOf(spec).length > 0) return spec;
  const running = view.services.byName(name);
  if (running && isUnchanged(running, spec)) return spec;
  return {
    ...spec,
    labels: { [SERVICE_SETTINGS.makesRoom.label]: 'true', ...labels },
    update: startingFirst(update),
    ...((rollback || update?.failureAction === 'rollback') && { rollback: startingFirst(rollback) }),
  };
}

function startingFirst(config: UpdateConfig = { parallelism: 1 }): UpdateConfig {
  return { ...config, order: 'start-first' };
}
