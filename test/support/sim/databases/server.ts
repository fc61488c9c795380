import type { MockExecutor } from '#agent/exec/mock/mock-executor.ts';
import type { DatabaseTask, ServerSession } from '#agent/volumes/database/source/server.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Files, MemoryDisk } from '#test/support/volumes/memory-disk.ts';
import type { SimKernel } from '../volumes/kernel.ts';

export const VOLUME = 'data';
const QUERY_MS = 20;

/** The machine of a node. */
export interface Host {
  readonly machine: string;
  readonly disk: MemoryDisk;
  readonly executor: MockExecutor;
  readonly kernel: SimKernel;
  readonly hasDeadDisk: boolean;
  requireDisk(): void;
}

/** A database's files are its log: one word for each commit. A position counts commits. */
export function commitsIn(files: Files | undefined): string[] {
  return files?.get('log')?.split(' ') ?? [];
}

export function storeCommits(files: Files, commits: readonly string[]): void {
  files.set('log', commits.join(' '));
}

export function slotFile(chainId: string): string {
  return `slot-${chainId}`;
}

export function dropSlots(files: Files, keptChainId = ''): void {
  for (const name of files.keys())
    if (name.startsWith('slot-') && name !== slotFile(keptChainId)) files.delete(name);
}

/** A task that behaves like PostgreSQL towards its node and its follower. */
export class SimServer {
  readonly task: AssignedTask;
  readonly node: Host;
  readonly files: Files;
  readonly generation: number;
  /** The commits of which no client has learned yet, with the position after each. */
  readonly waiting = new Map<string, number>();
  /** The chain whose follower is connected. */
  streamsTo: string | undefined;
  /** A reload shows the setting at once, but commits obey it only some time later. */
  obeys: string | undefined;
  #setting: string | undefined;
  #shown: string | undefined;

  constructor(task: AssignedTask, node: Host, generation: number, setting: string | undefined) {
    [this.task, this.node, this.generation] = [task, node, generation];
    this.files = node.disk.use(VOLUME);
    this.obeys = this.#shown = this.#setting = setting;
  }

  get isRunning(): boolean {
    return this.node.executor.running().includes(this.task.id);
  }

  /** Whether it takes requests from the network. */
  get answers(): boolean {
    const { kernel, hasDeadDisk } = this.node;
    return this.isRunning && !hasDeadDisk && !kernel.isFrozen(this.task.id) && !kernel.isSilent(this.task.id);
  }

  obeySetting(): void {
    this.obeys = this.#shown;
  }

  commit(id: string): void {
    const commits = [...commitsIn(this.files), id];
    storeCommits(this.files, commits);
    this.waiting.set(id, commits.length);
  }

  /** Returns the commits that wait no longer. */
  release(): string[] {
    const end = this.obeys === undefined ? Infinity : Number(this.files.get(slotFile(this.obeys)) ?? 0);
    const released = [...this.waiting].flatMap(([id, position]) => (position <= end ? id : []));
    for (const id of released) this.waiting.delete(id);
    return released;
  }

  /** Returns the server as one daemon sees it. No call has an effect after the end of that daemon's clock. */
  seenBy(clock: Clock): DatabaseTask {
    const { id: taskId, serviceId } = this.task;
    return {
      ...{ taskId, serviceId, isRunning: true, hasSetting: true },
      mounts: [{ destination: '/data', volume: VOLUME }],
      pauses: () => (this.node.kernel.isFrozen(taskId) ? undefined : 0),
      setWaiting: (chainId) => {
        this.#setting = chainId;
      },
      reload: () => clock.sleep(QUERY_MS).then(() => this.#reload()),
      connect: async (chainId) => this.#session(chainId ?? '', clock),
    };
  }

  #session(chainId: string, clock: Clock): ServerSession {
    const [{ files }, slot] = [this, slotFile(chainId)];
    const end = (): number => commitsIn(files).length;
    const query = async <T>(work: () => T): Promise<T> => {
      await clock.sleep(QUERY_MS);
      if (!this.isRunning || this.node.hasDeadDisk) throw new Error('the server has ended');
      return work();
    };
    let isSetUp = false;
    return {
      progress: () =>
        query(() => ({
          position: end(),
          waitsFor: this.#shown,
          slot: this.#slotOf(chainId),
          mustEnd: false,
        })),
      inspect: () =>
        query(() => ({
          ...{
            port: 5432,
            dataPath: '/data',
            logPath: '/data/log',
            otherPaths: [],
            fingerprint: '',
            isSetUp,
          },
          hasSlot: files.has(slot),
          hasOtherSlots: files.keys().some((name) => name.startsWith('slot-') && name !== slot),
        })),
      reload: () => query(() => this.#reload()),
      setUp: (_password, { addsSlot }) =>
        query(() => {
          isSetUp = true;
          if (addsSlot) files.set(slot, String(end()));
        }),
      dropSlots: (which) => query(() => dropSlots(files, which === 'others' ? chainId : '')),
      clean: () => query(() => dropSlots(files)),
      barrier: () => query(() => this.obeySetting()).then(end),
    };
  }

  #reload(): void {
    this.#shown = this.#setting;
  }

  #slotOf(chainId: string) {
    const [text, isStreaming] = [this.files.get(slotFile(chainId)), this.streamsTo === chainId];
    const isAwaited = isStreaming && this.#shown === chainId;
    return text === undefined
      ? undefined
      : { position: Number(text), retainedBytes: 0, isStreaming, isAwaited };
  }
}
