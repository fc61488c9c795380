import type { StoredChain } from '#agent/volumes/database/follower/plan/chain.ts';
import {
  type FollowerSpec,
  followerOf,
  hasEnded,
  needsDirectory,
} from '#agent/volumes/database/follower/plan/duties.ts';
import { failoverRunners } from '#agent/volumes/database/replay/failover-phases.ts';
import { LogDamageError, type ReplayJob } from '#agent/volumes/database/replay/replay-log.ts';
import { LogSources } from '#agent/volumes/database/source/log-sources.ts';
import type { SourceRecord } from '#agent/volumes/database/source/plan/record.ts';
import type { VolumeDisk } from '#agent/volumes/disk.ts';
import type { PhaseRunner } from '#agent/volumes/phase-runner.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { AssignedTask, NodeAssignments } from '#proto/types/assignments.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf, type LogCopy, questionOf } from '#proto/types/volumes/database-log.ts';
import type { VolumeStamp } from '#proto/types/volumes/volume.ts';
import type { Files } from '#test/support/volumes/memory-disk.ts';
import { commitsIn, dropSlots, type Host, SimServer, storeCommits, VOLUME } from './server.ts';

const LOST_AFTER_MS = 10_000;
const REPLAY_MS_MAX = 4_000;

/** The directory of a chain, and its follower. */
export interface SimChain {
  stored: StoredChain;
  /** The position of the first commit. */
  first?: number;
  commits: string[];
  follower?: FollowerSpec | undefined;
  /** For how long the follower has tried in vain to reach the server. */
  silentMs: number;
  answer?: LogCopy['answer'];
}

interface Modules {
  readonly disk: VolumeDisk;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly waitOut: PhaseRunner;
  readonly onChange: () => void;
}

/** The database server, the followers and the records of one machine. They outlive its daemon. */
export class SimDatabases {
  server: SimServer | undefined;
  readonly chains = new Map<string, SimChain>();
  readonly #node: Host;
  /** A record leaves with its directory. */
  readonly #records = new WeakMap<Files, SourceRecord>();
  #nextSetting: () => string | undefined = () => undefined;

  constructor(node: Host) {
    this.#node = node;
  }

  start(task: AssignedTask, generation: number): void {
    this.server = new SimServer(task, this.#node, generation, this.#nextSetting());
  }

  losePower(): void {
    for (const chain of this.chains.values()) chain.follower = undefined;
  }

  /** Returns the parts of a daemon. The source and the phases of a failover are the real ones. */
  open(modules: Modules) {
    const runners = failoverRunners({
      ...modules,
      followers: {
        close: async ({ chainId }) => this.#close(chainId),
        hasLostServer: ({ chainId }) => (this.chains.get(chainId)?.silentMs ?? 0) >= LOST_AFTER_MS,
      },
      folders: { logPathOf: ({ chainId }) => chainId },
      driver: { replay: (job) => this.#replay(job, modules), tidy: async () => undefined },
      forgetListings: async () => undefined,
    });
    const followers = {
      assign: (assigned: Pick<NodeAssignments, 'self' | 'volumes'>) => {
        this.#assign(assigned);
        void modules.clock.sleep(1).then(modules.onChange);
      },
      report: (volume: string): LogCopy[] =>
        volume === VOLUME
          ? [...this.chains].map(([chainId, { answer }]) => ({ chainId, ...(answer && { answer }) }))
          : [],
    };
    return { sources: this.#openSources(modules), followers, runners };
  }

  #openSources(modules: Modules): LogSources {
    const [node, { clock, random }] = [this.#node, modules];
    const files = (): Files => node.disk.files(node.disk.dataPath(VOLUME)) ?? new Map<string, string>();
    return new LogSources({
      ...modules,
      records: {
        has: () => this.#records.has(files()),
        read: async () => this.#records.get(files()),
        write: async (_volume, record) => {
          const place = files();
          await clock.sleep(random.next() * 100);
          node.requireDisk();
          this.#records.set(place, record);
        },
        remove: async () => void this.#records.delete(files()),
      },
      tasks: () => (this.server?.isRunning ? [this.server.seenBy(clock)] : []),
      removeSlots: async () => dropSlots(files()),
      lacksTail: async (_setup, tail) => !commitsIn(files()).includes(tail),
      freeBytes: async () => 2 ** 40,
      settingFolder: (waitsFor) => {
        this.#nextSetting = waitsFor;
        return { destination: '/setting', fill: () => undefined };
      },
    });
  }

  #assign({ self, volumes }: Pick<NodeAssignments, 'self' | 'volumes'>): void {
    const assigned = volumes.get(VOLUME);
    const present = assigned && chainOf(assigned);
    for (const chainId of new Set([...this.chains.keys(), ...(present ? [present.id] : [])])) {
      const key = { volume: VOLUME, chainId };
      const factsOf = () => ({
        ...key,
        self: self.nodeId,
        assigned,
        stored: this.chains.get(chainId)?.stored,
      });
      if (needsDirectory(factsOf()))
        this.chains.set(chainId, {
          stored: { ...key, stamp: present?.stamp as VolumeStamp },
          commits: [],
          silentMs: 0,
        });
      const chain = this.chains.get(chainId);
      if (chain) Object.assign(chain, { follower: followerOf(factsOf()), answer: answerOf(chain, assigned) });
      if (hasEnded(factsOf(), false)) this.chains.delete(chainId);
    }
  }

  #close(chainId: string): StoredChain | undefined {
    const chain = this.chains.get(chainId);
    if (chain === undefined) return undefined;
    chain.follower = undefined;
    chain.stored = {
      ...chain.stored,
      isClosed: true,
      ...(chain.first !== undefined && { range: { first: '', last: '' } }),
    };
    return chain.stored;
  }

  /** As with PostgreSQL, a copy that has been replayed takes no further log. */
  async #replay({ logPath, folders, signal }: ReplayJob, { clock, random }: Modules): Promise<object> {
    await clock.sleep(random.next() * REPLAY_MS_MAX, signal);
    const { first = 0, commits = [] } = this.chains.get(logPath) ?? {};
    const files = this.#node.disk.files(folders.get(VOLUME) ?? '') as Files;
    const own = commitsIn(files);
    if (first > own.length) throw new LogDamageError(String(own.length), 'is missing');
    if (files.get('replayed') !== logPath)
      storeCommits(files, [...own, ...commits.slice(own.length - first)]);
    files.set('replayed', logPath);
    dropSlots(files);
    await clock.sleep(random.next() * REPLAY_MS_MAX, signal);
    return {};
  }
}

function answerOf({ commits }: SimChain, volume: AssignedVolume | undefined): LogCopy['answer'] {
  const [question, tail] = [volume && questionOf(volume), commits.at(-1)];
  return question === undefined ? undefined : { question, ...(tail && { tail }) };
}
