import { withLogs } from '#proto/types/volumes/log-archive.ts';
import type { StoredBackup, StoredBatch } from '#proto/types/volumes/stored-backup.ts';
import { hasFailed, ResticError } from './failures.ts';
import { backupsIn, batchesIn, parseSnapshot, parseSnapshots } from './output.ts';
import type { Call, Credentials, Restic } from './restic.ts';

type Reading = Pick<Call, 'patience' | 'signal'>;
type Reader = Pick<Restic, 'call'>;

/** Each takes a run of restic. */
const SKIPPED_MAX = 20;

/** The snapshots of all clusters, the oldest first. */
export interface Listing {
  readonly backups: StoredBackup[];
  readonly batches: StoredBatch[];
}

export async function listRepository(access: Credentials, restic: Reader, how: Reading): Promise<Listing> {
  const snapshots = await listSnapshots(access, restic, how);
  const batches = batchesIn(snapshots);
  return { backups: withLogs(backupsIn(snapshots), batches), batches };
}

/**
 * `restic snapshots` skips what it cannot download, even the whole list, and still exits with 0. So after any error output, the
 * result is compared with the repository's files.
 */
async function listSnapshots(
  access: Credentials,
  restic: Reader,
  how: Reading,
): Promise<ReturnType<typeof parseSnapshots>> {
  let errorLines = 0;
  const onErrorLine = (): void => {
    errorLines += 1;
  };
  const listed = parseSnapshots(
    await read(access, restic, { ...how, args: ['snapshots', '--json'], onErrorLine }),
  );
  if (errorLines === 0) return listed;
  const known = new Set(listed.map(({ id }) => id));
  const skipped = (await snapshotIds(access, restic, how)).filter((id) => !known.has(id));
  if (skipped.length > SKIPPED_MAX)
    throw new ResticError('unreachable', access.repository, `${skipped.length} backups could not be read`);
  for (const id of skipped) listed.push(...(await readSkipped(access, restic, id, how)));
  return listed;
}

/** Returns nothing for a snapshot that is deleted by now, or has wrong contents: it must not hide all others. */
async function readSkipped(
  access: Credentials,
  restic: Reader,
  id: string,
  how: Reading,
): Promise<ReturnType<typeof parseSnapshots>> {
  try {
    return [parseSnapshot(id, await read(access, restic, { ...how, args: ['cat', 'snapshot', id] }))];
  } catch (error) {
    if (hasFailed(error, 'damaged') || !(await snapshotIds(access, restic, how)).includes(id)) return [];
    throw error;
  }
}

async function snapshotIds(access: Credentials, restic: Reader, how: Reading): Promise<string[]> {
  return (
    (await read(access, restic, { ...how, args: ['list', 'snapshots'] })).match(/^[0-9a-f]{64}$/gm) ?? []
  );
}

async function read(access: Credentials, restic: Reader, call: Call): Promise<string> {
  return Buffer.concat(await restic.call(access, { ...call, isReadOnly: true })).toString();
}
