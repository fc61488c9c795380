import type { BackupHeader } from '#proto/api/managers.ts';
import { BACKUP_FILE_TYPE } from '#proto/api/managers.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { decodeBody, objectField, textField } from '#proto/api/specs/fields.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { ApiRequest, Reply } from '#proto/http/types.ts';
import { boolQuery, streamReply } from '#proto/http/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import type { LeadershipTimer } from '../consensus/client/leadership-timer.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { StoreMachine } from '../store/machine.ts';
import type { Store } from '../store/view.ts';
import { encryptBackup } from './backup-file.ts';
import { freshView } from './handlers.ts';

/*
 * A backup consists of one line of JSON (BackupHeader) and a snapshot of the store, which marks its own end.
 */

const FORMAT = 1;
const LINE_BYTES_MAX = 64 * 1024;
const NEWLINE = 10;

export interface BackupModules {
  readonly nodeId: NodeId;
  readonly store: Pick<Store, 'view' | 'readBarrier'>;
  readonly consensus: Pick<Consensus, 'status' | 'leadership'>;
  readonly leadWatch: Pick<LeadershipTimer, 'leaderless'>;
  /** Takes a snapshot of the state at the moment when its first chunk is read. */
  readonly machine: Pick<StoreMachine, 'snapshot'>;
}

const backupBody = objectField<{ readonly passphrase?: string }, BodyOf<'POST /shoal/backup'>>({
  passphrase: ['Passphrase', textField],
});

/** Streams a backup file with the current state of the cluster. With `?stale=1` it has this manager's state, which needs no quorum. */
export async function backup(
  modules: BackupModules,
  request: ApiRequest,
  clock: Pick<Clock, 'timer' | 'wallMs'>,
): Promise<Reply> {
  // As the commands read it from a file.
  const passphrase = decodeBody(backupBody, await request.json<unknown>()).passphrase?.trim();
  if (!passphrase)
    throw invalid('a backup contains all secrets and the root key: expected a Passphrase, found none');
  const leaderless = () => modules.leadWatch.leaderless();
  if (!boolQuery(request.query, 'stale')) await freshView({ ...modules, leaderless }, clock, request.signal);
  return streamReply(BACKUP_FILE_TYPE, encryptBackup(backupOf(modules, clock), passphrase));
}

/** Yields a backup of this manager's state as it is when the first chunk is read. */
export async function* backupOf(
  { nodeId, store, consensus, machine }: Omit<BackupModules, 'leadWatch'>,
  clock: Pick<Clock, 'wallMs'>,
): AsyncGenerator<Uint8Array> {
  const { term, members } = await consensus.status();
  const nextRaftId = Math.max(0, ...members.map(({ member }) => member.raftId)) + 1;
  const chunks = machine.snapshot();
  // Take the view and start the snapshot without yielding to the event loop, so that both have the same version.
  const view = store.view();
  const first = chunks.next();
  const { cluster, nodes, services, networks, secrets, tasks, version } = view;
  if (cluster === undefined)
    throw new ShoalError('UNAVAILABLE', 'the swarm is still being created: try again');
  const header: BackupHeader = {
    Format: FORMAT,
    ClusterID: cluster.id,
    CreatedAt: new Date(clock.wallMs()).toISOString(),
    NodeID: nodeId,
    Version: SHOAL_VERSION,
    Index: version,
    Term: term,
    NextRaftID: nextRaftId,
    Counts: { Nodes: nodes.size, Services: services.size, Networks: networks.size, Tasks: tasks.size },
    ...(secrets.size > 0 && { Secrets: 'included' }),
  };
  try {
    yield Buffer.from(`${JSON.stringify(header)}\n`);
    for (let next = await first; !next.done; next = await chunks.next()) yield next.value;
  } finally {
    // Releases the snapshot if the reader stops early.
    await chunks.return(undefined);
  }
}

/**
 * Reads the header of a backup and returns it with the remaining chunks. Throws INVALID_ARGUMENT if the data is not a
 * backup.
 */
export async function readBackup(
  bytes: AsyncIterable<Uint8Array>,
): Promise<{ header: BackupHeader; chunks: AsyncIterable<Uint8Array> }> {
  const source = bytes[Symbol.asyncIterator]();
  let head = Buffer.alloc(0);
  while (!head.includes(NEWLINE)) {
    const next = await source.next();
    if (next.done || head.length > LINE_BYTES_MAX) throw noBackup('it has an invalid header');
    head = Buffer.concat([head, next.value]);
  }
  const end = head.indexOf(NEWLINE);
  return { header: headerIn(head.toString('utf8', 0, end)), chunks: behind(head.subarray(end + 1), source) };
}

async function* behind(first: Uint8Array, source: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  yield first;
  for (let next = await source.next(); !next.done; next = await source.next()) yield next.value;
}

function headerIn(line: string): BackupHeader {
  let header: Partial<BackupHeader>;
  try {
    header = JSON.parse(line) as Partial<BackupHeader>;
  } catch {
    throw noBackup('it has an invalid header');
  }
  const { Format, ClusterID, Index, Term, NextRaftID, Version } = header;
  if (typeof Format !== 'number' || typeof ClusterID !== 'string') throw noBackup('it has an invalid header');
  if (Format > FORMAT)
    throw noBackup(
      `it has format ${Format} of Shoal ${Version}, but this version of Shoal reads only up to ${FORMAT}`,
    );
  if (![Index, Term, NextRaftID].every((number) => Number.isSafeInteger(number) && Number(number) > 0)) {
    throw noBackup('it lacks the index of its last log entry');
  }
  return header as BackupHeader;
}

function noBackup(why: string): ShoalError {
  return invalid(`invalid backup: ${why}`);
}
