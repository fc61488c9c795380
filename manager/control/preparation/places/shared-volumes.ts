import { sameValue } from '#proto/types/same-value.ts';
import { PLACE_SETTINGS } from '#proto/types/settings/place-table.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';
import { hostFoldersText, tieConstraintOf, tiedNodeOf } from '#proto/types/volumes/host-folders.ts';
import { normalTaskOf } from '../../../orchestrator/normal-spec.ts';
import { placementCheckOf } from '../../../orchestrator/placement.ts';
import { commonMountsOf, gatheringVolumesOf, groupsOf } from '../../../orchestrator/volumes/spec-groups.ts';
import type { StoreView } from '../../../store/view.ts';
import type { SpecsDraft } from '../request.ts';

/* Under Compose, all containers that name a volume have the same files. On a cluster they must run on one node for that. */

const { label: SHARED } = PLACE_SETTINGS.sharesVolumes;

/** A label of the service replaces no task, as one of the mount would. */
export function withSharedVolumes(spec: ServiceSpec): ServiceSpec {
  if (commonMountsOf(spec).length === 0) return spec;
  return { ...spec, labels: { [SHARED]: 'true', ...spec.labels } };
}

/** Refuses services that share volumes if each has a suitable node, but no node suits all. */
export function checkCommonNode(
  draft: SpecsDraft,
  specs: readonly ServiceSpec[],
  others: readonly ServiceSpec[],
): void {
  const { view, stack, findings } = draft;
  const nodes = [...view.nodes.all()];
  const names = new Set(specs.flatMap(commonMountsOf).map(({ source }) => source));
  const sharers = others.filter(({ task }) =>
    task.container.mounts?.some(({ source = '' }) => names.has(source)),
  );
  for (const group of groupsOf([...specs, ...sharers], (spec) => gatheringVolumesOf(view, spec))) {
    const own = group.find((spec) => specs.includes(spec) && changesPlace(view, spec));
    const checks = group.map(({ task }) => placementCheckOf(task));
    if (own === undefined || !checks.every((check) => nodes.some(check))) continue;
    if (nodes.some((node) => checks.every((check) => check(node)))) continue;
    const limited = group.filter((_spec, at) => !nodes.every((node) => checks[at]?.(node)));
    const demands = limited.map((spec) => `${shortName(stack, spec.name)} (${demandText(spec)})`);
    const volumes = [...new Set(group.flatMap((spec) => gatheringVolumesOf(view, spec)))];
    findings.add(
      { service: own.name, key: 'deploy.placement.constraints' },
      `the users of volume ${volumes.join(', ')} run on one node, but none suits ${demands.join(' and ')}: change the constraints; or, if they need not share files, give each its own volume, or the volume the label shoal.volume.follow=false`,
    );
  }
}

/** Whether a service gets another volume or other constraints. What runs already is not refused. */
export function changesPlace(view: StoreView, spec: ServiceSpec): boolean {
  const present = view.services.byName(spec.name)?.spec;
  const placeOf = (each: ServiceSpec): unknown => [
    commonMountsOf(each)
      .map(({ source }) => source)
      .sort(),
    normalTaskOf(each.task).placement?.constraints?.filter((text) => !isTie(each, text)) ?? [],
  ];
  return present === undefined || !sameValue(placeOf(present), placeOf(spec));
}

export function isTie(spec: ServiceSpec, constraint: string): boolean {
  const nodeId = tiedNodeOf(spec);
  return nodeId !== undefined && constraint === tieConstraintOf(nodeId);
}

function demandText(spec: ServiceSpec): string {
  const constraints = spec.task.placement?.constraints ?? [];
  return (
    constraints.map((text) => (isTie(spec, text) ? hostFoldersText(spec) : text)).join(', ') || 'its platform'
  );
}
