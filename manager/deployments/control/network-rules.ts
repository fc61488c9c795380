import type { Service } from '#proto/types/objects.ts';
import { ruleProblems } from '../../control/network-rules.ts';
import type { StackRequest } from './request.ts';
import type { StackDraft } from './stack-draft.ts';

/** Reports rules that would not hold. A service that another has removed since the last deployment must not block this one. */
export function checkStackRules(
  { view, findings }: StackDraft,
  request: StackRequest,
  staying: readonly Service[],
): void {
  const services = [
    ...[...request.undecoded, ...(request.inactive ?? [])].map((name) => ({ name })),
    ...staying.map(({ spec }) => spec),
    ...request.services,
  ];
  for (const spec of request.services)
    for (const { message, missing } of ruleProblems(view, spec, services, request.preview?.of)) {
      const place = { service: spec.name, key: 'labels' };
      if (missing?.isStored) findings.warn(place, message);
      else findings.add(place, message);
    }
}
