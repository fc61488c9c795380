import type { Disk } from '../log/disk.ts';
import { type KeyRing, loadKeys } from '../log/keys.ts';
import { SnapshotReader, snapshotPaths } from '../snapshots/snapshot-store.ts';
import { logDirectory, snapshotDirectory } from '../state.ts';
import { type FileFinding, messageWithoutAdvice } from './finding.ts';
import { verifyLog } from './verify-log.ts';

/**
 * Reads every byte of a manager's state directory and returns the condition of each file. Reads only; the manager must
 * not run. Throws FAILED_PRECONDITION if the keys can't be read.
 */
export function verifyState(disk: Disk, stateDir: string, lock?: Uint8Array): FileFinding[] {
  const keys = loadKeys(disk, stateDir, lock);
  const directory = snapshotDirectory(stateDir);
  const snapshots = snapshotPaths(disk, directory).map((path) => verifySnapshot(path, { disk, keys }));
  const unfinished = disk.list(directory).filter((name) => name.endsWith('.tmp'));
  return [
    ...snapshots.map(({ finding }) => finding),
    ...unfinished.map((name): FileFinding => {
      return {
        path: `${directory}/${name}`,
        state: 'leftover',
        detail: 'an unfinished snapshot',
      };
    }),
    ...verifyLog(logDirectory(stateDir), snapshots.at(-1)?.index ?? 0, { disk, keys }),
  ];
}

function verifySnapshot(
  path: string,
  modules: { disk: Disk; keys: KeyRing },
): { finding: FileFinding; index?: number } {
  let reader: SnapshotReader | undefined;
  try {
    reader = new SnapshotReader(path, modules);
    let bytes = 0;
    for (let piece = reader.next(); piece !== undefined; piece = reader.next()) bytes += piece.length;
    const { index, term } = reader.info;
    return {
      finding: { path, state: 'whole', detail: `index ${index}, term ${term}, ${bytes} bytes` },
      index,
    };
  } catch (error) {
    return { finding: { path, state: 'damaged', detail: messageWithoutAdvice(error) } };
  } finally {
    reader?.close();
  }
}
