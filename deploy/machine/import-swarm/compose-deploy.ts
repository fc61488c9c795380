import { bytesOf, cpusOf, durationOf } from '#proto/text/plans/file-units.ts';
import type {
  ResourceRequirements,
  RestartPolicy,
  ServiceMode,
  ServiceSpec,
  UpdateConfig,
} from '#proto/types/specs.ts';
import { type Compose, filled, given, type Report } from '../../cli/compose/json.ts';
import { ownLabels } from './stack-names.ts';

/** Returns the `deploy` section of a service in a stack file: how the swarm runs and updates the tasks. */
export function composeDeploy(spec: ServiceSpec, report: Report): Compose | undefined {
  const { resources, restart, placement } = spec.task;
  return given({
    ...modeOf(spec.mode, report),
    endpoint_mode: spec.endpoint?.mode === 'dnsrr' ? 'dnsrr' : undefined,
    labels: ownLabels(spec.labels),
    update_config: updateOf(spec.update),
    rollback_config: updateOf(spec.rollback),
    restart_policy: restartOf(restart),
    resources: resourcesOf(resources, report),
    placement: given({
      constraints: placement?.constraints,
      preferences: placement?.preferences?.map((spread) => ({ spread })),
      max_replicas_per_node: placement?.maxReplicas,
    }),
  });
}

function modeOf(mode: ServiceMode, report: Report): Compose {
  if (mode.kind === 'replicated') return { replicas: mode.replicas };
  if (mode.kind !== 'replicated-job') return { mode: mode.kind };
  const { maxConcurrent, totalCompletions } = mode;
  if (maxConcurrent !== totalCompletions)
    report(
      `a limit of ${maxConcurrent} concurrent tasks: in stack files, all ${totalCompletions} of a job run at once`,
    );
  return { mode: mode.kind, replicas: totalCompletions };
}

function updateOf(config: UpdateConfig | undefined): Compose | undefined {
  if (config === undefined) return undefined;
  return given({
    parallelism: config.parallelism ?? 0,
    delay: durationOf(config.delayNs),
    failure_action: config.failureAction,
    monitor: durationOf(config.monitorNs),
    max_failure_ratio: config.maxFailureRatio,
    order: config.order,
  });
}

function restartOf(policy: RestartPolicy | undefined): Compose | undefined {
  if (policy === undefined) return undefined;
  return given({
    condition: policy.condition,
    delay: durationOf(policy.delayNs),
    max_attempts: policy.maxAttempts,
    window: durationOf(policy.windowNs),
  });
}

function resourcesOf(resources: ResourceRequirements = {}, report: Report): Compose | undefined {
  const { limits, reservations, ...others } = resources;
  for (const [name, value] of Object.entries(others))
    report(`${name} ${value}: stack files have no key for it`);
  const counted = (reservations?.generic ?? []).flatMap((resource) => {
    if ('count' in resource)
      return [{ discrete_resource_spec: { kind: resource.kind, value: resource.count } }];
    report(`the reserved resource ${resource.kind}=${resource.named}: stack files can only reserve a number`);
    return [];
  });
  return given({
    limits:
      limits &&
      given({ cpus: cpusOf(limits.nanoCpus), memory: bytesOf(limits.memoryBytes), pids: limits.pids }),
    reservations:
      reservations &&
      given({
        cpus: cpusOf(reservations.nanoCpus),
        memory: bytesOf(reservations.memoryBytes),
        generic_resources: filled(counted),
      }),
  });
}
