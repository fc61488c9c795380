import type { SecretOrConfig } from '#proto/types/objects.ts';
import type { SecretOrConfigSpec, ServiceSpec } from '#proto/types/specs.ts';
import type { ByName } from '#proto/types/stacks.ts';
import {
  asCurrentVersion,
  newestVersions,
  type SecretOrConfigKind,
  versionOf,
} from '../../orchestrator/secret-versions.ts';
import type { StoreView } from '../../store/view.ts';

/** A request, as far as it concerns routes. */
export interface RouteChange {
  readonly nowMs: number;
  /** The specs of new and changed services, with the ids of their networks. */
  readonly written?: readonly ServiceSpec[];
  /** The names of services. */
  readonly removed?: readonly string[];
  /** Secrets and configs that take over their names from the stored ones. */
  readonly versions?: Partial<Record<SecretOrConfigKind, readonly SecretOrConfigSpec[]>>;
  /** The stack whose whole state the request describes. It follows or replaces the stack's unfinished deployments. */
  readonly stack?: string;
}

/** Finds secrets, or configs, by the names that they have after a change. */
export type Files = ByName<Pick<SecretOrConfig, 'spec'>>;

export function filesAfter(view: StoreView, { versions }: RouteChange, kind: SecretOrConfigKind): Files {
  const next = new Map(versions?.[kind]?.map((spec) => [spec.name, { spec }]));
  return { byName: (name) => next.get(name) ?? view[`${kind}s`].byName(name) };
}

/** Returns the versions that take over their names when a deployment with these secrets and configs succeeds. */
export function versionsOfDeployment(
  view: StoreView,
  ids: Readonly<Record<'secrets' | 'configs', readonly SecretOrConfig['id'][]>>,
): Record<SecretOrConfigKind, SecretOrConfigSpec[]> {
  const promoted = (table: 'secrets' | 'configs'): SecretOrConfigSpec[] =>
    newestVersions(ids[table].flatMap((id) => view[table].get(id) ?? []))
      .filter(({ spec }) => versionOf(spec) !== undefined)
      .map(({ spec }) => asCurrentVersion(spec));
  return { secret: promoted('secrets'), config: promoted('configs') };
}
