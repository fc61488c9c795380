import {
  effectiveOriginOf,
  FILE_ORIGINS,
  withOrigins,
  withStoredOrigins,
} from '#proto/types/file-origins.ts';
import type { SecretOrConfigReference, ServiceSpec } from '#proto/types/specs.ts';
import { runsRelease } from '../../store/releases.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';

/* Private and writable files wait for the upgrade of all nodes, and for a change of a service that runs without them. */

/** Returns the spec with the origins that the cluster can store. */
export function withReadableOrigins(
  view: StoreView,
  wanted: ServiceSpec,
  running: ServiceSpec | undefined,
): ServiceSpec {
  if (running !== undefined && hasOrigins(running)) return withStoredOrigins(wanted, running);
  return !hasOrigins(wanted) || nodesKnowOrigins(view)
    ? wanted
    : withOrigins(wanted, running, () => undefined);
}

/** Returns the spec without the origins that the running service lacks. */
export function withoutNewOrigins(wanted: ServiceSpec, running: ServiceSpec): ServiceSpec {
  return withOrigins(wanted, running, ({ origin }, before) => before?.origin && origin);
}

/** Returns a message if `spec` lacks origins of `wanted` that tasks would notice. */
export function postponedOriginNotes(view: StoreView, wanted: ServiceSpec, spec: ServiceSpec): string[] {
  const filesOf = (each: ServiceSpec): string[] =>
    referencesOf(each).flatMap((reference) => (effectiveOriginOf(reference) && reference.target?.name) ?? []);
  const postponed = filesOf(wanted).filter((name) => !filesOf(spec).includes(name));
  if (postponed.length === 0) return [];
  const condition = nodesKnowOrigins(view)
    ? ', so that no task is replaced'
    : ` after all nodes run Shoal ${FILE_ORIGINS.release}`;
  return [
    `${postponed.join(', ')}: mounted files stay read-only, and secrets readable for all users of the container, until the service's next change${condition}`,
  ];
}

function nodesKnowOrigins(view: StoreView): boolean {
  return [...wholeOf(view).nodes.all()].every(
    (node) => runsRelease(node, FILE_ORIGINS.release) || (node.status.state === 'down' && !node.manager),
  );
}

function hasOrigins(spec: ServiceSpec): boolean {
  return referencesOf(spec).some(({ origin }) => origin !== undefined);
}

function referencesOf({ task: { container } }: ServiceSpec): SecretOrConfigReference[] {
  return [...(container.secrets ?? []), ...(container.configs ?? [])];
}
