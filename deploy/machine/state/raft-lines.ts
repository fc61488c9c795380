import type { DumpLine } from '#manager/consensus/tools/dump-state.ts';
import type { FileFinding } from '#manager/consensus/tools/finding.ts';
import type { Change } from '#manager/store/changes.ts';
import { decodeEntry, type EntryContent } from '#manager/store/log-entry.ts';
import type { TransactionPart } from '#manager/store/parts.ts';
import { messageOf } from '#proto/base/errors.ts';

/*
 * Formats the items of a Raft state dump as text or JSON.
 */

/** Formats an item as a line of text. */
export function formatLine(line: DumpLine): string {
  switch (line.kind) {
    case 'snapshot':
      return `snapshot ${line.path}: index ${line.index}, term ${line.term}, voters ${line.membership.confState.voters.join(' ')}`;
    case 'segment':
      return `segment ${line.path}: ${line.usedBytes} of ${line.bytes} bytes used`;
    case 'identity':
      return `  identity: manager ${line.raftId} of the group, node ${line.nodeId}`;
    case 'hard-state':
      return `  state: term ${line.term}, vote for ${line.vote}, commit ${line.commit}`;
    case 'restart':
      return `  the log continues after the snapshot of index ${line.index}, term ${line.term}`;
    case 'conf-change':
      return `  ${line.index} term ${line.term}: ${line.changes.join(', ')}${line.peer === undefined ? '' : ` (node ${line.peer.nodeId} at ${line.peer.controlAddr})`}`;
    case 'entry':
      return `  ${line.index} term ${line.term}: ${changesText(line.data)}`;
  }
}

/** Converts an item to a JSON object. */
export function formatLineAsJson(line: DumpLine): string {
  if (line.kind !== 'entry') return JSON.stringify(line);
  const { data, ...place } = line;
  return JSON.stringify({ ...place, ...contentOf(data) }, withoutSecrets);
}

/** Returns a finding for each log entry that this version of the store cannot decode. */
export function findUnreadableEntries(lines: Iterable<DumpLine>): FileFinding[] {
  const findings: FileFinding[] = [];
  let path = '';
  for (const line of lines) {
    if (line.kind === 'segment') path = line.path;
    if (line.kind !== 'entry') continue;
    const problem = problemOf(line.data);
    if (problem !== undefined)
      findings.push({ path, state: 'damaged', detail: `entry ${line.index}: ${problem}` });
  }
  return findings;
}

function problemOf(data: Uint8Array): string | undefined {
  try {
    contentOf(data);
    return undefined;
  } catch (error) {
    return messageOf(error);
  }
}

/** The first entry of a term has no data. */
function contentOf(data: Uint8Array): EntryContent {
  return data.length === 0 ? { transactions: [] } : decodeEntry(data);
}

function changesText(data: Uint8Array): string {
  if (data.length === 0) return 'first entry of a new term';
  try {
    const { transactions, part } = contentOf(data);
    if (part !== undefined) return partText(part);
    return transactions.map(({ changes }) => changes.map(changeText).join('; ') || 'no change').join(' | ');
  } catch (error) {
    return `${data.length} bytes that cannot be read: ${messageOf(error)}`;
  }
}

function partText({ proposer, serial, number, count, data }: TransactionPart): string {
  const name = `transaction ${serial} of proposer ${proposer}`;
  if (count === 0) return `${name} was abandoned`;
  return `part ${number} of ${count} of ${name}: ${data.length} bytes`;
}

function changeText({ kind, ...body }: Change): string {
  return `${kind} ${JSON.stringify(body, withoutSecrets)}`;
}

/** Fields removed from dumps, so that a dump does not give access to the cluster. */
const SECRET_FIELDS: readonly string[] = [
  'key',
  'joinSecrets',
  'data',
  'unlockKey',
  'secret',
  'registryAuth',
  'clientSecret',
];

function withoutSecrets(field: string, value: unknown): unknown {
  // The field `data` of a volume only says where its data is.
  const isPlace = typeof value === 'object' && value !== null && 'stamp' in value;
  return SECRET_FIELDS.includes(field) && !isPlace ? '(left out)' : value;
}
