import { refused } from '#proto/base/errors.ts';
import type { Deployment, DeploymentStage } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { withAllowedScale } from '../orchestrator/autoscale/allowed-scale.ts';
import { normalSpecOf, normalTaskOf } from '../orchestrator/normal-spec.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import type { StoreView } from '../store/view.ts';

const WRITING_STAGES: readonly DeploymentStage[] = ['waiting', 'fetching', 'backing-up', 'updating'];

/** Returns the specs that an unfinished deployment has yet to write, wherever a service differs from them. */
export function pendingSpecsOf({ spec, status }: Deployment): ServiceSpec[] {
  if (status.abortRequested || !WRITING_STAGES.includes(status.stage)) return [];
  const written = new Set(status.changed.flatMap(({ name, isPending }) => (isPending ? [] : name)));
  return spec.services.filter(({ name }) => !written.has(name));
}

/** Throws FAILED_PRECONDITION if an unfinished deployment would undo a part of this change of a service. */
export function refuseOverwrittenChange(view: StoreView, service: Service, spec: ServiceSpec): void {
  for (const deployment of view.deployments.unfinishedOf(stackOf(service) ?? '')) {
    const pending = pendingSpecsOf(deployment).find(({ name }) => name === spec.name);
    const lost = pending ? overwrittenSettings(service.spec, spec, withAllowedScale(pending, spec).spec) : [];
    if (lost.length === 0) continue;
    const { stack, number } = deployment;
    throw refused(
      `cannot change service ${spec.name} during deployment ${number}, which would undo the change (${lost.join(', ')}): run "shoal stack wait ${stack}" or "shoal stack abort ${stack} ${number}" first`,
    );
  }
}

function overwrittenSettings(before: ServiceSpec, changed: ServiceSpec, pending: ServiceSpec): string[] {
  const [old, own, next] = [namedSettingsOf(before), namedSettingsOf(changed), namedSettingsOf(pending)];
  return Object.keys({ ...old, ...own }).filter(
    (key) => !sameValue(own[key], old[key]) && !sameValue(own[key], next[key]),
  );
}

function namedSettingsOf(spec: ServiceSpec): Record<string, unknown> {
  const { mode, endpoint, update, rollback, labels = {} } = normalSpecOf(spec);
  return {
    tasks: normalTaskOf(spec.task),
    replicas: mode,
    ports: endpoint?.ports,
    endpoint_mode: endpoint?.mode,
    update_config: update,
    rollback_config: rollback,
    ...Object.fromEntries(Object.entries(labels).map(([key, value]) => [`label ${key}`, value])),
  };
}
