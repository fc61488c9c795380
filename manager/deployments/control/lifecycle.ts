import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { hostsFirstStart } from '../../orchestrator/lifecycle.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StackDraft } from './stack-draft.ts';

/**
 * Keeps the timing of a health check during a first start, if nothing else would replace the task. More retries are what a user
 * tries first when an import was too slow, and a new task would cut that import short.
 */
export function withFirstStartSpared({ view, findings }: StackDraft, spec: ServiceSpec): ServiceSpec {
  const service = view.services.byName(spec.name);
  if (service === undefined || !hostsFirstStart(view, service) || !changesTasks(service, spec)) return spec;
  const { healthcheck: wanted, ...container } = spec.task.container;
  const { healthcheck } = service.spec.task.container;
  // Another command or timeout may be what makes the check pass at all.
  if (!sameValue(wanted?.test, healthcheck?.test) || wanted?.timeoutNs !== healthcheck?.timeoutNs)
    return spec;
  const kept = {
    ...spec,
    task: { ...spec.task, container: { ...container, ...(healthcheck && { healthcheck }) } },
  };
  if (changesTasks(service, kept)) return spec;
  const text =
    'the service keeps the timing of its health check for now, because a new task would cut its first start short. Deploy again when it is healthy';
  findings.warn({ service: spec.name, key: 'healthcheck' }, text);
  return kept;
}
