import { inBatches } from '#proto/base/batches.ts';
import {
  type AssignedSecretOrConfig,
  type AssignmentDiff,
  type IngressFile,
  NO_CHANGES,
} from '#proto/types/assignments.ts';

/** Rows in one message. Far below the size limit of a message, so that large assignments do not delay other streams. */
const ROWS_MAX = 2_000;
/** A revision counts as this many rows, because it holds a whole task spec. */
const REVISION_ROWS = 20;
/** Bytes of a secret or config that count as one row, so that a message holds up to 4 MB of such data. */
const BYTES_PER_ROW = 2_000;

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
  'putVolumes',
  'removeVolumes',
  'putIngressFiles',
  'removeIngressFiles',
] as const satisfies (keyof AssignmentDiff)[];

type List = (typeof LISTS)[number];

/** Whether a diff would change nothing on its node. */
export function isEmpty(diff: AssignmentDiff): boolean {
  return !diff.complete && diff.self === undefined && LISTS.every((list) => diff[list].length === 0);
}

/** Splits a diff into messages of limited size. All have the diff's version; the state is consistent only after the last one. */
export function splitDiff(diff: AssignmentDiff): AssignmentDiff[] {
  if (totalWeight(diff) <= ROWS_MAX) return [diff];
  const { complete, appliesTo, version, self } = diff;
  const rows = LISTS.flatMap((list) => diff[list].map((row: unknown) => ({ list, row })));
  return inBatches(rows, ROWS_MAX, ({ list, row }) => weightOf(list, row)).map((batch, at) => {
    const lists = [...Map.groupBy(batch, ({ list }) => list)].map(
      ([list, some]) => [list, some.map(({ row }) => row)] as const,
    );
    const header = at === 0 ? { complete, appliesTo, ...(self && { self }) } : { appliesTo: version };
    return { ...NO_CHANGES, ...Object.fromEntries(lists), ...header, version };
  });
}

function totalWeight(diff: AssignmentDiff): number {
  let total = 0;
  for (const name of LISTS) for (const row of diff[name]) total += weightOf(name, row);
  return total;
}

function weightOf(name: List, row: unknown): number {
  if (name === 'putRevisions') return REVISION_ROWS;
  if (name === 'putFiles') return weightOfBytes((row as AssignedSecretOrConfig).data.length);
  return name === 'putIngressFiles' ? weightOfBytes((row as IngressFile).text.length) : 1;
}

function weightOfBytes(bytes: number): number {
  return 1 + Math.ceil(bytes / BYTES_PER_ROW);
}
