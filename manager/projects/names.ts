import { ShoalError } from '#proto/base/errors.ts';
import { projectOf, projectOfName, stacksAbove } from '#proto/types/access/owners.ts';
import { type OwnedKind, ownerKey } from '#proto/types/access/project.ts';
import type { Network, SecretOrConfig, Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { stackOf } from '../orchestrator/stacks.ts';
import type { Change } from '../store/changes.ts';
import type { StoreView } from '../store/view.ts';

/*
 * Names are unique in the cluster. A stack `shop` reserves all names that begin with `shop_` for its project, so the stacks of
 * two projects are never nested like `shop` and `shop_eu`.
 */

export const ROW_KINDS = ['service', 'network', 'secret', 'config'] as const;
export type RowKind = (typeof ROW_KINDS)[number];

export type OwnedRow = Service | Network | SecretOrConfig;

export function putOwner(kind: OwnedKind, nameOrId: string, project: string): Change {
  return { kind: 'putOwner', owner: { id: ownerKey(kind, nameOrId), project } };
}

/** Returns the names that have an owner's row, with their projects. */
export function ownedNames(view: StoreView, kind: OwnedKind, prefix = ''): [name: string, project: string][] {
  const { length } = ownerKey(kind, '');
  return view.owners.byIdPrefix(ownerKey(kind, prefix)).map(({ id, project }) => [id.slice(length), project]);
}

/** Returns the projects of all stacks that have an owner, an object or a deployment. Reads all these rows. */
export function stacksIn(view: StoreView): Map<string, string> {
  const names = [
    ...ownedNames(view, 'stack').map(([name]) => name),
    ...ROW_KINDS.flatMap((kind) => [...view[`${kind}s`].all()].flatMap((row) => stackOf(row) ?? [])),
    ...Array.from(view.deployments.all(), ({ stack }) => stack),
  ];
  return new Map([...new Set(names)].map((name) => [name, projectOfName(view, 'stack', name)]));
}

/** Returns a stack of another project that begins with `stack` and `_`, or with which `stack` begins like that. */
export function nestedStackOf(
  stacks: ReadonlyMap<string, string>,
  stack: string,
  project: string,
): string | undefined {
  const isNested = (other: string): boolean => other.startsWith(`${stack}_`) || stack.startsWith(`${other}_`);
  return [...stacks].find(([other, owner]) => owner !== project && isNested(other))?.[0];
}

export function isReservedByOthers(
  stacks: ReadonlyMap<string, string>,
  name: string,
  project: string,
): boolean {
  return stacksAbove(name).some((stack) => (stacks.get(stack) ?? project) !== project);
}

export interface OwnedSpec {
  readonly project: string;
  readonly spec: ServiceSpec;
}

/** Returns the specs that services have, and those that unfinished deployments may still give them. */
export function specsIn(view: StoreView): OwnedSpec[] {
  const stored = [...view.services.all()]
    .filter(({ pendingDelete }) => !pendingDelete)
    .map((service) => ({ project: projectOf(view, 'service', service), spec: service.spec }));
  const pending = [...view.deployments.unfinished.all()].flatMap(({ stack, spec, status }) =>
    [...spec.services, ...status.changed.flatMap(({ before }) => before ?? [])].map((each) => ({
      project: projectOfName(view, 'stack', stack),
      spec: each,
    })),
  );
  return [...stored, ...pending];
}

/** Returns the refusal of a name that another project has. It does not tell which. */
export function nameIsTaken(kind: OwnedKind, name: string): ShoalError {
  return new ShoalError(
    'CONFLICT',
    `the name ${name} is not available for a ${kind} of this project: choose another one`,
  );
}
