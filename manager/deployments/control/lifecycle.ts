import { sameValue } from '#proto/types/same-value.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { hasFinished } from '../../orchestrator/due-jobs/due.ts';
import { stateOf } from '../../orchestrator/in-scope.ts';
import { hostsFirstStart } from '../../orchestrator/lifecycle.ts';
import { isServer, mayEnd } from '../../orchestrator/steps.ts';
import { changesTasks } from '../../orchestrator/wanted-spec.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

const NO_LONGER_RESTARTED =
  'from now on the service is not restarted after exit code 0, as with Compose. If it relies on these restarts, write "restart: always"';

/** Marks a service without `restart`, whose exit with 0 is final, as with Compose. */
export function withRunOnce(
  { view, findings }: StackDraft,
  request: StackRequest,
  spec: ServiceSpec,
): ServiceSpec {
  // A server that has ended is down, and must not count as done.
  if (!request.mayEnd?.includes(spec.name) || isServer(spec)) return spec;
  const running = view.services.byName(spec.name);
  if (running !== undefined && !mayEnd(running.spec) && !hasFinished(stateOf(view, running)))
    findings.warn({ service: spec.name, key: 'restart' }, NO_LONGER_RESTARTED);
  return { ...spec, labels: { ...spec.labels, [SERVICE_SETTINGS.runsOnce.label]: 'true' } };
}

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
