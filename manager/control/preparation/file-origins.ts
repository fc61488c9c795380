import { effectiveOriginOf, withOrigins, withStoredOrigins } from '#proto/types/file-origins.ts';
import type { SecretOrConfigReference, ServiceSpec } from '#proto/types/specs.ts';

/* Private and writable files wait for a change of a service that runs without them. */

/** Returns the spec with the running service's origins where it names none. */
export function withRunningOrigins(wanted: ServiceSpec, running: ServiceSpec | undefined): ServiceSpec {
  return running !== undefined && hasOrigins(running) ? withStoredOrigins(wanted, running) : wanted;
}

/** Returns the spec without the origins that the running service lacks. */
export function withoutNewOrigins(wanted: ServiceSpec, running: ServiceSpec): ServiceSpec {
  return withOrigins(wanted, running, ({ origin }, before) => before?.origin && origin);
}

/** Returns a message if `spec` lacks origins of `wanted` that tasks would notice. */
export function postponedOriginNotes(wanted: ServiceSpec, spec: ServiceSpec): string[] {
  const filesOf = (each: ServiceSpec): string[] =>
    referencesOf(each).flatMap((reference) => (effectiveOriginOf(reference) && reference.target?.name) ?? []);
  const postponed = filesOf(wanted).filter((name) => !filesOf(spec).includes(name));
  if (postponed.length === 0) return [];
  return [
    `${postponed.join(', ')}: mounted files stay read-only, and secrets readable for all users of the container, until the service's next change, so that no task is replaced`,
  ];
}

function hasOrigins(spec: ServiceSpec): boolean {
  return referencesOf(spec).some(({ origin }) => origin !== undefined);
}

function referencesOf({ task: { container } }: ServiceSpec): SecretOrConfigReference[] {
  return [...(container.secrets ?? []), ...(container.configs ?? [])];
}
