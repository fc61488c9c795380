import type { CommittedEntry, StateMachine } from '#manager/consensus/consensus.ts';
import type { DiskFile } from '#manager/consensus/log/disk.ts';
import { loadKeys } from '#manager/consensus/log/keys.ts';
import { type LogContent, readWal } from '#manager/consensus/log/read-wal.ts';
import { Wal, type WalBatch } from '#manager/consensus/log/wal.ts';
import type { ServerPort, ToClient } from '#manager/consensus/protocol.ts';
import { logDirectory } from '#manager/consensus/state.ts';
import { decodeEntry, encodeTransaction, entryOfTransactions } from '#manager/store/log-entry.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { systemClock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import { SimDisk } from '../../../unit/manager/consensus/support/sim-disk.ts';
import type { Bug } from '../group/manager.ts';

/* Bugs that a Raft or store implementation could have, planted to check that the simulation finds them. */

/** A manager forgets its vote on restart, and can vote twice in one term. */
export const FORGETS_ITS_VOTE: Bug = {
  beforeRestart: (disk, stateDir) =>
    writeOn(disk, stateDir, ({ hardState }) => ({ entries: [], hardState: { ...hardState, vote: 0 } })),
};

/** Writes to the log of a stopped manager. */
export function writeOn(disk: SimDisk, stateDir: string, next: (content: LogContent) => WalBatch): void {
  const keys = loadKeys(disk, stateDir);
  const directory = logDirectory(stateDir);
  const { content } = readWal(directory, { disk, keys });
  const { identity, hardState } = content;
  if (identity === undefined) return;
  const random = seededRandom(hardState.term);
  const modules = { disk, keys, random, clock: systemClock, log: nullLog, observeSync: () => undefined };
  const { wal } = Wal.open({ directory, identity, segmentBytes: 32 * 1024 }, modules);
  wal.append(next(content));
  wal.close();
}

/** The log reports writes as durable without syncing them. */
export const DOES_NOT_SYNC: Bug = { disk: () => new UnsyncedDisk() };

class UnsyncedDisk extends SimDisk {
  override open(path: string, how: 'read' | 'write' | 'create'): DiskFile {
    const file = super.open(path, how);
    return path.includes('/log/') ? { ...file, sync: () => undefined } : file;
  }
}

/** A leader answers reads without confirming that it still leads. */
export const READS_WITHOUT_QUORUM: Bug = {
  raftLog: ({ consensus, raftLog }) => ({
    propose: (data) => raftLog.propose(data),
    readBarrier: (signal) =>
      consensus.leadership().leading ? Promise.resolve() : raftLog.readBarrier(signal),
  }),
};

/** One clock runs at a third of its speed, far beyond what leases allow. For runs with lease reads. */
export const LEASE_OF_A_SLOW_CLOCK: Bug = { clockRate: (number) => (number === 1 ? 0.33 : 1.2) };

/** A proposer takes any entry applied at its proposal's index for its own. */
export const TAKES_ANY_ENTRY_FOR_ITS_OWN: Bug = {
  port: (inner) => onPosts(inner, (message) => (message.kind === 'committed' ? blind(message) : message)),
};

function blind(message: Extract<ToClient, { kind: 'committed' }>): ToClient {
  const { committed, lost, unknown } = message.outcomes;
  const [run = { term: 0 }] = message.terms;
  const taken = lost.map((firstId) => ({
    firstId,
    firstIndex: message.firstIndex,
    term: run.term,
    count: 1,
  }));
  return { ...message, outcomes: { committed: [...committed, ...taken], lost: [], unknown } };
}

/** Writes with an unknown outcome are reported as not made. */
export const SAYS_NO_FOR_UNKNOWN: Bug = {
  raftLog: ({ consensus, raftLog }) => {
    const refusing = new Set<(error: Error) => void>();
    consensus.onLeadership(({ leading }) => {
      if (leading) return;
      for (const refuse of refusing) refuse(new ShoalError('UNAVAILABLE', 'lost the lead'));
      refusing.clear();
    });
    return {
      readBarrier: (signal) => raftLog.readBarrier(signal),
      propose: (data) =>
        new Promise((resolve, reject) => {
          refusing.add(reject);
          raftLog
            .propose(data)
            .then(resolve, reject)
            .finally(() => refusing.delete(reject));
        }),
    };
  },
};

/** The first entry after a restart is applied twice. */
export const APPLIES_TWICE: Bug = {
  machine: (machine, isRestart) => (isRestart ? new Repeating(machine) : machine),
};

class Passing implements StateMachine {
  protected readonly machine: StoreMachine;

  constructor(machine: StoreMachine) {
    this.machine = machine;
  }

  apply(entries: readonly CommittedEntry[]): void {
    this.machine.apply(entries);
  }

  snapshot(): AsyncIterable<Uint8Array> {
    return this.machine.snapshot();
  }

  restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
    return this.machine.restore(chunks, index);
  }
}

class Repeating extends Passing {
  #done = false;

  override apply(entries: readonly CommittedEntry[]): void {
    for (const entry of entries) {
      const repeats = !this.#done && entry.data.length > 0;
      this.#done ||= repeats;
      super.apply([repeats ? { ...entry, data: twice(entry.data) } : entry]);
    }
  }
}

function twice(data: Uint8Array): Uint8Array {
  const transactions = decodeEntry(data).transactions.map(encodeTransaction);
  return entryOfTransactions([...transactions, ...transactions]);
}

/** Snapshots lack the last entry that changed something. */
export const SNAPSHOT_MISSES_AN_ENTRY: Bug = { machine: (machine) => new Forgetful(machine) };

class Forgetful extends Passing {
  /** State that lacks the last entry. */
  #behind = new StoreMachine();
  #last: CommittedEntry | undefined;

  override apply(entries: readonly CommittedEntry[]): void {
    super.apply(entries);
    for (const entry of entries) {
      if (entry.data.length === 0) this.#withhold(entry);
      else this.#release(entry);
    }
  }

  /** Applies an empty entry in its place. */
  #withhold(entry: CommittedEntry): void {
    this.#behind.apply([entry]);
  }

  #release(entry: CommittedEntry): void {
    if (this.#last !== undefined && this.#behind.version < this.#last.index) this.#behind.apply([this.#last]);
    this.#last = entry;
  }

  override snapshot(): AsyncIterable<Uint8Array> {
    if (this.#last !== undefined && this.#behind.version < this.#last.index)
      this.#behind.apply([{ ...this.#last, data: new Uint8Array() }]);
    return this.#behind.snapshot();
  }

  override async restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
    const all: Uint8Array[] = [];
    for await (const chunk of chunks) all.push(chunk);
    await super.restore(again(all), index);
    this.#behind = new StoreMachine();
    this.#last = undefined;
    await this.#behind.restore(again(all), index);
  }
}

async function* again(chunks: readonly Uint8Array[]): AsyncGenerator<Uint8Array> {
  yield* chunks;
}

function onPosts(inner: ServerPort, change: (message: ToClient) => ToClient): ServerPort {
  return {
    post: (message, handOver) => inner.post(change(message), handOver),
    onMessage: (receive) => inner.onMessage(receive),
  };
}
