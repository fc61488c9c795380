import { sameValue } from './same-value.ts';
import type { FileOrigin, SecretOrConfigReference, ServiceSpec } from './specs.ts';

/* Under Compose, a secret's file and a mounted file are bind mounts. An origin has what a task sees of that. */

export function isPrivate({ mode }: Pick<FileOrigin, 'mode'>): boolean {
  return (mode & 0o004) === 0;
}

/** Returns the origin if it changes the task's file. Any other only tells the reference from one of 0.5.0. */
export function effectiveOriginOf({ origin }: SecretOrConfigReference): FileOrigin | undefined {
  return origin && (origin.writable || isPrivate(origin)) ? origin : undefined;
}

/** Returns the paths of the project's files that the tasks of a spec may change. */
export function writableFilesOf({ task }: Pick<ServiceSpec, 'task'>): string[] {
  return (task.container.configs ?? []).flatMap(
    ({ origin, target }) => (origin?.writable && target?.name) || [],
  );
}

export const TO_PROJECT = 'copy the files into the project with "shoal cp", and deploy';

export function writtenFilesText(service: string | undefined, node: string): string {
  return `service ${service} cannot leave ${node}, because it has changed bound files there: ${TO_PROJECT}`;
}

/** `before` is the stored reference with the same target. */
type OriginChoice = (
  reference: SecretOrConfigReference,
  before: SecretOrConfigReference | undefined,
) => FileOrigin | undefined;

/** Returns the spec with other origins for its secrets and configs. */
export function withOrigins(
  spec: ServiceSpec,
  stored: ServiceSpec | undefined,
  choose: OriginChoice,
): ServiceSpec {
  const container = { ...spec.task.container };
  for (const kind of ['secrets', 'configs'] as const) {
    const references = container[kind]?.map((reference) => {
      const before = stored?.task.container[kind]?.find(({ target }) => sameValue(target, reference.target));
      const [{ origin: _, ...rest }, origin] = [reference, choose(reference, before)];
      return { ...rest, ...(origin && { origin }) };
    });
    if (references !== undefined) container[kind] = references;
  }
  return { ...spec, task: { ...spec.task, container } };
}

/** Returns the spec with the stored origins that a client has left out because it does not know them. */
export function withStoredOrigins(spec: ServiceSpec, stored: ServiceSpec | undefined): ServiceSpec {
  return withOrigins(spec, stored, ({ origin }, before) => origin ?? before?.origin);
}
