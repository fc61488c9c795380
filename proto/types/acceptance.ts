import { invalid } from '../base/errors.ts';
import type { LabelMap } from './specs.ts';

/* A danger is a side effect of a request that can lose or expose data. The managers refuse a request that does not name it. */

export const ACCEPT_LABEL = 'shoal.accept';

const DANGER_KINDS = [
  'second-writer',
  'data-left',
  'removal',
  'old-data',
  'lone-member',
  'unfinished-start',
  'moved-tag',
  'database-port',
  'open-route',
  'rotated-value',
] as const;
export type DangerKind = (typeof DANGER_KINDS)[number];

/** Returns the words by which a request accepts a danger. `name` is that in the Compose file. */
export function acceptanceOf(kind: DangerKind, name: string): string {
  return `${kind}:${name}`;
}

/** Returns the acceptances in lists that are separated by commas. Throws INVALID_ARGUMENT for another form. */
export function parseAcceptances(lists: readonly string[]): string[] {
  const acceptances = lists.flatMap((list) => list.split(',')).map((each) => each.trim());
  const wrong = acceptances.find(
    (each) => !DANGER_KINDS.some((kind) => each.startsWith(`${kind}:`) && !each.endsWith(':')),
  );
  if (wrong === undefined) return acceptances;
  throw invalid(
    `cannot accept ${JSON.stringify(wrong)}: expected DANGER:NAME as the plan shows it, such as second-writer:db. The dangers are ${DANGER_KINDS.join(', ')}`,
  );
}

export function withSecondWriterAccepted(labels: LabelMap = {}): LabelMap {
  const kinds = new Set([...(labels[ACCEPT_LABEL]?.split(',') ?? []), 'second-writer']);
  return { ...labels, [ACCEPT_LABEL]: [...kinds].join() };
}
