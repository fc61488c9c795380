import type { LogSourcesModules } from '#agent/volumes/database/source/log-sources.ts';
import type { SourceRecord } from '#agent/volumes/database/source/plan/record.ts';
import type { DatabaseTask, ServerFacts, ServerSession } from '#agent/volumes/database/source/server.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';

/** The databases of one node, and its records of them, in memory. */
export class FakeDatabases {
  /** By the volume's name. */
  readonly servers = new Map<string, FakeServer>();
  readonly records = new Map<string, SourceRecord>();
  writeError: Error | undefined;
  /** The end of the log in the files of all databases. A tail is such a number, too. */
  logEnd = 0;
  freeBytes = 2 ** 40;

  readonly modules: Pick<
    LogSourcesModules,
    'records' | 'tasks' | 'removeSlots' | 'lacksTail' | 'freeBytes' | 'settingFolder'
  > = {
    records: {
      has: (volume) => this.records.has(volume),
      read: async (volume) => this.records.get(volume),
      write: async (volume, record) => {
        if (this.writeError) throw this.writeError;
        this.records.set(volume, record);
      },
      remove: async (volume) => void this.records.delete(volume),
    },
    tasks: (volume) => [this.servers.get(volume) ?? []].flat(),
    removeSlots: async () => undefined,
    lacksTail: async (_setup, tail) => this.logEnd < Number(tail),
    freeBytes: async () => this.freeBytes,
    settingFolder: () => ({ destination: '/setting', fill: () => undefined }),
  };
}

/** A running server, whose log and follower a test advances by hand. */
export class FakeServer implements DatabaseTask {
  readonly taskId: TaskId;
  readonly serviceId: ServiceId;
  readonly mounts: DatabaseTask['mounts'];
  readonly isRunning = true;
  readonly hasSetting = true;
  /** The position of each chain's follower. */
  readonly slots = new Map<string, number>();
  position = 100;
  isStreaming = true;
  isPaused = false;
  /** Fails each connection and query. */
  error: Error | undefined;
  facts: Partial<ServerFacts> = {};
  /** The chain for whose follower commits wait now. */
  waitsFor: string | undefined;
  #setting: string | undefined;

  constructor(volume: string, { id, serviceId }: { readonly id: TaskId; readonly serviceId: ServiceId }) {
    this.taskId = id;
    this.serviceId = serviceId;
    this.mounts = [{ destination: '/data', volume }];
  }

  pauses(): number | undefined {
    return this.isPaused ? undefined : 0;
  }

  setWaiting(chainId: string | undefined): void {
    this.#setting = chainId;
  }

  async reload(): Promise<void> {
    this.waitsFor = this.#setting;
  }

  async connect(chainId = ''): Promise<ServerSession> {
    let isSetUp = false;
    return {
      progress: async () => {
        if (this.error) throw this.error;
        const { position, waitsFor, isStreaming } = this;
        const at = this.slots.get(chainId);
        const isAwaited = isStreaming && waitsFor === chainId;
        const slot =
          at === undefined
            ? undefined
            : { position: at, retainedBytes: position - at, isStreaming, isAwaited };
        return { position, waitsFor, slot, mustEnd: false };
      },
      inspect: async () => ({
        ...{ port: 5432, dataPath: '/data', logPath: '/data/log', otherPaths: [], fingerprint: '', isSetUp },
        hasSlot: this.slots.has(chainId),
        hasOtherSlots: this.slots.keys().some((id) => id !== chainId),
        ...this.facts,
      }),
      reload: () => this.reload(),
      setUp: async (_password, { addsSlot }) => {
        isSetUp = true;
        if (addsSlot) this.slots.set(chainId, this.position);
      },
      dropSlots: async (which) => {
        for (const id of this.slots.keys()) if (which === 'all' || id !== chainId) this.slots.delete(id);
      },
      clean: async () => this.slots.clear(),
      barrier: async () => this.position,
    };
  }
}
