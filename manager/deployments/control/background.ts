import type { ServiceSpec } from '#proto/types/specs.ts';
import { changesTasks, isUnchanged } from '../../orchestrator/wanted-spec.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

const STOPS_FIRST =
  'its task stops before the new one starts, so that no work is done twice: the files show no port, route or client of it. If it serves requests, write "deploy.update_config.order: start-first" for zero downtime';

/**
 * Returns the spec with the order stop-first if the service gets no requests. A service that runs with start-first keeps that
 * until its next change, so that unchanged files deploy nothing.
 */
export function withBackgroundOrder(
  { view, findings }: StackDraft,
  { background }: StackRequest,
  spec: ServiceSpec,
): ServiceSpec {
  const { name, update, rollback } = spec;
  if (update?.order !== 'start-first' || !background?.includes(name)) return spec;
  const running = view.services.byName(name);
  if (running && isUnchanged(running, spec)) return spec;
  if (running && changesTasks(running, spec)) findings.warn({ service: name }, STOPS_FIRST, 'note');
  const order = 'stop-first';
  return { ...spec, update: { ...update, order }, ...(rollback && { rollback: { ...rollback, order } }) };
}
