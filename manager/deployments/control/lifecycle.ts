import { formatProblem, problemAt } from '#proto/text/deployment-problems.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { hostsFirstStart } from '../../orchestrator/lifecycle.ts';
import { isServer } from '../../orchestrator/steps.ts';
import type { StoreView } from '../../store/view.ts';
import { changesTasks } from '../plan/wanted-spec.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/**
 * Marks a service without `restart` whose exit with 0 is final, as with Compose. One that exists without the mark does not get
 * it: its owner may rely on the restarts, as for a worker that ends after each hour.
 */
export function withRunOnce(
  { services }: StoreView,
  { mayEnd }: StackRequest,
  spec: ServiceSpec,
): ServiceSpec {
  const running = services.byName(spec.name)?.spec;
  // A server that has ended is down, and must not count as done.
  if (!mayEnd?.includes(spec.name) || isServer(spec)) return spec;
  if (running !== undefined && !settingsOf(running).runsOnce) return spec;
  return { ...spec, labels: { ...spec.labels, [SERVICE_SETTINGS.runsOnce.label]: 'true' } };
}

/**
 * Keeps the timing of a health check during a first start, if nothing else would replace the task. More retries are what a user
 * tries first when an import was too slow, and a new task would cut that import short.
 */
export function withFirstStartSpared({ view, findings, stack }: StackDraft, spec: ServiceSpec): ServiceSpec {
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
  findings.warnings.push(formatProblem(problemAt(stack, { service: spec.name, key: 'healthcheck' }, text)));
  return kept;
}
