import type { Deployment, DeploymentSpec } from '#proto/types/deployment.ts';
import type { SecretOrConfigId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { versionOf } from '../../orchestrator/secret-versions.ts';
import { basesOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/* A deployment of `--only` stores some services, but a rollback to it restores the whole stack of that time. Pure. */

/** Returns the specs of the services that a partial deployment has left alone, and a later deployment has removed. */
export function specsRemovedSince(view: StoreView, deployment: Deployment): ServiceSpec[] {
  const specs = basesOf(view, deployment).flatMap(({ spec }) => spec.services);
  const later = laterChanges(view, deployment);
  return specs.filter(({ name }) => later.some((each) => each.name === name && each.action === 'remove'));
}

function laterChanges(view: StoreView, { stack, number }: Deployment): Deployment['status']['changed'] {
  return view.deployments.byStack(stack).flatMap((each) => (each.number > number ? each.status.changed : []));
}

/**
 * Returns the spec of a deployment with the objects of its bases. `services` are the known specs of that time. Later
 * services stay: with `--keep-orphans`, they may come from another Compose file.
 */
export function wholeSpecOf(
  view: StoreView,
  deployment: Deployment,
  services: readonly ServiceSpec[],
): DeploymentSpec {
  const bases = basesOf(view, deployment);
  if (bases.length === 0) return deployment.spec;
  const specs = [...bases, deployment].map(({ spec }) => spec);
  const networks = new Map(
    specs.flatMap((spec) => spec.networks.map((id, at) => [id, spec.networkSpecs?.[at]] as const)),
  );
  const known = [...networks].flatMap(([id, spec]) => (spec ? { id, spec } : []));
  return {
    ...deployment.spec,
    services,
    networks: known.map(({ id }) => id),
    networkSpecs: known.map(({ spec }) => spec),
    secrets: lastVersions(view, 'secrets', specs),
    configs: lastVersions(view, 'configs', specs),
  };
}

/** Returns for each name the versions of the last deployment that has it. */
function lastVersions(
  view: StoreView,
  table: 'secrets' | 'configs',
  specs: readonly DeploymentSpec[],
): SecretOrConfigId[] {
  const groups = specs.flatMap((each) => {
    const objects = each[table].flatMap((id) => view[table].get(id) ?? []);
    return [...Map.groupBy(objects, ({ spec }) => versionOf(spec) ?? spec.name)];
  });
  return [...new Map(groups).values()].flat().map(({ id }) => id);
}
