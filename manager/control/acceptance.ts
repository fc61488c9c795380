import type { StackDanger } from '#proto/api/stacks.ts';
import { refused } from '#proto/base/errors.ts';
import { formatProblem, type Place, problemAt } from '#proto/text/deployment-problems.ts';
import { unacceptedText } from '#proto/text/plans/dangers.ts';
import { acceptanceOf, type DangerKind, parseAcceptances } from '#proto/types/acceptance.ts';
import { acceptsByLabel } from '#proto/types/dangers.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { shortName } from '#proto/types/stacks.ts';

/* Decides which dangers stop a deployment. */

/** Returns a danger of a service. It stops the deployment, unless the service's label accepts it. */
export function dangerAt(
  stack: string,
  spec: Pick<ServiceSpec, 'name' | 'labels'>,
  { kind, ...place }: Pick<Place, 'key'> & { readonly kind: DangerKind },
  message: string,
): StackDanger {
  const problem = problemAt(stack, { service: spec.name, ...place }, message);
  return acceptsByLabel(spec, kind)
    ? problem
    : { ...problem, Accept: acceptanceOf(kind, shortName(stack, spec.name)) };
}

export function acceptedBy(query: URLSearchParams): string[] {
  return parseAcceptances(query.getAll('accept').filter(Boolean));
}

/** Returns the dangers, of which the accepted ones only warn. */
export function withAccepted(
  dangers: readonly StackDanger[],
  accepted: readonly string[] = [],
): StackDanger[] {
  return dangers.map(({ Accept, ...danger }) =>
    Accept === undefined || accepted.includes(Accept) ? danger : { ...danger, Accept },
  );
}

/** Throws FAILED_PRECONDITION if a danger is not accepted. */
export function refuseDangers(stack: string, dangers: readonly StackDanger[]): void {
  const lines = dangers.filter(({ Accept }) => Accept).map((danger) => `  ${formatProblem(danger)}`);
  if (lines.length > 0) throw refused([unacceptedText(stack, dangers), ...lines].join('\n'));
}
