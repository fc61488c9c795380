import type { SnapshotPolicy, StorageControl } from '../consensus.ts';
import type { DataKey } from '../log/keys.ts';
import type { RaftConnection } from './raft-connection.ts';

/** Sends the settings of the log and the snapshots to the Raft thread. */
export class StorageSettingsClient implements StorageControl {
  readonly #connection: Pick<RaftConnection, 'post' | 'ask'>;

  constructor(connection: Pick<RaftConnection, 'post' | 'ask'>) {
    this.#connection = connection;
  }

  setSnapshotPolicy(policy: SnapshotPolicy): void {
    this.#connection.post({ kind: 'snapshot-policy', policy });
  }

  async rotateKey(key: DataKey): Promise<void> {
    await this.#connection.ask({ ask: 'rotate-key', key });
  }
}
