import { inBatches } from '#proto/base/batches.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { LATE, unlessLate } from '#proto/base/wake.ts';
import { auditQuery, parseAuditLines } from '#proto/convert/access/audit.ts';
import type { AuditSource } from '#proto/http/audit.ts';
import { transportFailureOf } from '#proto/rpc/status.ts';
import type { Implementation } from '#proto/rpc/types.ts';
import type { AuditQuery, AuditRecord } from '#proto/types/access/audit.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import type { Member } from '../../consensus/consensus.ts';
import { type CopyingModules, copiesOf, piecesAfter } from './copying.ts';

/** A search of all files takes about a second of a processor. */
const ANSWER_MS_MAX = 10_000;
const MESSAGE_BYTES_MAX = 256 * 1024;

/** The records of one node, or the reason why they are missing. */
export interface NodeAnswer {
  readonly node: string;
  readonly records: readonly AuditRecord[];
  readonly failure?: string;
  /** The records are from a copy, which its node has last extended at this time. */
  readonly copiedAtMs?: number;
}

interface MergeModules extends Pick<ManagerApiModules, 'nodeId' | 'store' | 'consensus' | 'dialer'> {
  readonly audit: AuditSource;
  readonly clock: Pick<Clock, 'timer'>;
}

/** Returns the RPC service that gives this manager's records to the others. Only managers may call it. */
export function auditService(modules: CopyingModules): Implementation<'Audit'> {
  const { audit } = modules;
  return {
    copy: ({ positions }, { signal }) => piecesAfter(modules, positions, signal),
    async *read(query, { signal }) {
      const lines = (await audit.read(auditQuery.fromWire(query), signal)).map((each) =>
        JSON.stringify(each),
      );
      for (const batch of inBatches(lines, MESSAGE_BYTES_MAX, ({ length }) => length)) yield { lines: batch };
    },
  };
}

/** Returns the records of all managers. This manager's copies stand in for former ones, and for those that do not answer. Needs no quorum. */
export async function gatherRecords(
  modules: MergeModules,
  query: AuditQuery,
  signal: AbortSignal,
): Promise<NodeAnswer[]> {
  const answers = await askManagers(modules, query, signal);
  const answered = new Set(
    answers.flatMap(({ nodeId, failure }) =>
      failure === undefined && nodeId !== modules.nodeId ? nodeId : [],
    ),
  );
  const copies = (await copiesOf(modules)?.read(query, answered, signal)) ?? [];
  const ofCopies = copies.map(({ nodeId, hostname, records, copiedAtMs }) => {
    const { failure } = answers.find((answer) => answer.nodeId === nodeId) ?? {};
    return { node: hostname, records, copiedAtMs, ...(failure && { failure }) };
  });
  return [
    ...answers.filter(({ nodeId, failure }) => !failure || copies.every((copy) => copy.nodeId !== nodeId)),
    ...ofCopies,
  ];
}

function askManagers(
  modules: MergeModules,
  query: AuditQuery,
  signal: AbortSignal,
): Promise<(NodeAnswer & { readonly nodeId: string })[]> {
  const { nodes } = modules.store.view();
  return Promise.all(
    modules.consensus.members().map(async (member) => {
      const node = nodes.get(member.nodeId)?.description?.hostname ?? member.nodeId;
      try {
        return {
          node,
          nodeId: member.nodeId,
          records: await inTime(modules, signal, (own) => recordsOf(modules, member, query, own)),
        };
      } catch (error) {
        return { node, nodeId: member.nodeId, records: [], failure: reasonOf(error) };
      }
    }),
  );
}

function reasonOf(error: unknown): string {
  const failure = transportFailureOf(error);
  return failure ? `its daemon does not respond at ${failure.addr} (${failure.cause})` : messageOf(error);
}

async function recordsOf(
  { nodeId, audit, dialer }: MergeModules,
  member: Member,
  query: AuditQuery,
  signal: AbortSignal,
): Promise<readonly AuditRecord[]> {
  if (member.nodeId === nodeId) return audit.read(query, signal);
  const client = dialer.client('Audit', member.controlAddr, 'manager');
  const batches = await Array.fromAsync(client.read(auditQuery.toWire(query), { signal }));
  return batches.flatMap(({ lines }) => parseAuditLines(lines));
}

/** Rejects after ANSWER_MS_MAX, even if `work` waits for a disk and so ignores its signal. */
async function inTime<T>(
  { clock }: MergeModules,
  signal: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const ended = new AbortController();
  const answer = await unlessLate(
    work(AbortSignal.any([signal, ended.signal])),
    ANSWER_MS_MAX,
    clock,
  ).finally(() => ended.abort());
  if (answer !== LATE) return answer;
  throw new ShoalError('DEADLINE_EXCEEDED', `no response within ${ANSWER_MS_MAX / 1_000} seconds`);
}
