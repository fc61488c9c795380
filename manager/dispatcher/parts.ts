import { type AssignedSecretOrConfig, type AssignmentDiff, NO_CHANGES } from '#proto/types/assignments.ts';

/** Rows in one message. Far below the size limit of a message, so that large assignments do not delay other streams. */
const ROWS_MAX = 2_000;
/** Rows that one revision counts for: it holds a whole task spec. */
const REVISION_ROWS = 20;
/** Bytes of a secret or config that count as one row: a message has up to 4 MB of them. */
const BYTES_PER_ROW = 2_000;

type Rows = { -readonly [Key in keyof AssignmentDiff]: AssignmentDiff[Key] };

const LISTS = [
  'putTasks',
  'removeTasks',
  'putRevisions',
  'removeRevisions',
  'putFiles',
  'removeFiles',
  'putPeers',
  'removePeers',
  'putNetworks',
  'removeNetworks',
  'putServices',
  'removeServices',
  'putEndpoints',
  'removeEndpoints',
] as const satisfies (keyof AssignmentDiff)[];

/** Splits a diff into parts of limited size. All have the diff's version; the state is consistent only after the last one. */
export function splitDiff(diff: AssignmentDiff): AssignmentDiff[] {
  if (totalWeight(diff) <= ROWS_MAX) return [diff];
  const parts = [emptyPart(diff, true)];
  let free = ROWS_MAX;
  for (const name of LISTS) {
    let rows: unknown[] = [];
    const store = (): void => void Object.assign(parts.at(-1) as Rows, { [name]: rows });
    for (const row of diff[name]) {
      const weight = weightOf(name, row);
      if (free < weight) {
        store();
        rows = [];
        parts.push(emptyPart(diff, false));
        free = ROWS_MAX;
      }
      rows.push(row);
      free -= weight;
    }
    store();
  }
  return parts;
}

function totalWeight(diff: AssignmentDiff): number {
  let total = 0;
  for (const name of LISTS) for (const row of diff[name]) total += weightOf(name, row);
  return total;
}

function weightOf(name: (typeof LISTS)[number], row: unknown): number {
  if (name === 'putRevisions') return REVISION_ROWS;
  return name === 'putFiles' ? 1 + Math.ceil((row as AssignedSecretOrConfig).data.length / BYTES_PER_ROW) : 1;
}

function emptyPart({ complete, appliesTo, version, self }: AssignmentDiff, first: boolean): Rows {
  return {
    ...NO_CHANGES,
    version,
    complete: complete && first,
    appliesTo: first ? appliesTo : version,
    ...(first && self !== undefined ? { self } : {}),
  };
}
