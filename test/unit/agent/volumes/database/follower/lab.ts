import { Followers, type FollowersModules } from '#agent/volumes/database/follower/followers.ts';
import type { Segment, StoredChain } from '#agent/volumes/database/follower/plan/chain.ts';
import type { FollowerSpec } from '#agent/volumes/database/follower/plan/duties.ts';
import { gapIn } from '#agent/volumes/database/postgres/plan/positions.ts';
import { nullLog } from '#proto/base/log.ts';
import type { NetworkId, ServiceId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { DatabaseLog, LogChain } from '#proto/types/volumes/database-log.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { dataOf, OTHER, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';

export const KEY = { volume: 'db', chainId: 'a' };
export const SEGMENT_BYTES = 2 ** 24;
const CHAIN: LogChain = { id: 'a', nodeId: SELF.nodeId, stamp: stampOf(1), sinceMs: 0 };
const LOG: DatabaseLog = {
  kind: 'postgres',
  serviceId: 'db' as ServiceId,
  chain: CHAIN,
  claim: { state: 'async', term: 1, sinceMs: 0 },
  source: { term: 1, setup: { chainId: 'a', port: 5432, password: 'p', dataPath: '/data', volumes: ['db'] } },
  copies: [],
};

export function nameOf(number: number): string {
  return `00000001${number.toString(16).toUpperCase().padStart(16, '0')}`;
}

interface RowOpts {
  readonly chain?: Partial<LogChain>;
  readonly log?: Partial<DatabaseLog>;
  readonly address?: string;
}

/** Returns the volume as the node of its standby copy 1 and of its chain `a` gets it. */
export function rowOf({ chain, log, address = '10.0.0.2' }: RowOpts = {}): AssignedVolume {
  const task = { networkId: 'n' as NetworkId, networkName: 'back', address };
  return volumeOf(dataOf(1, { nodeId: OTHER }), {
    standby: { id: 1, nodeId: SELF.nodeId, atMs: 0, pauseMs: 0, chainId: 'a' },
    log: { ...LOG, chain: { ...CHAIN, ...chain }, ...log },
    logServer: { image: { image: 'postgres' }, mounts: [], task },
  });
}

/** The followers of a node with one chain, whose disk and container are values. */
export class FollowerLab {
  readonly clock = new VirtualClock();
  stored: StoredChain | undefined;
  /** The numbers of the segments; the last is partial. */
  segments: number[] = [];
  running: FollowerSpec | undefined;
  hasContact = true;
  isTrying = true;
  error: string | undefined;
  /** What the server knows. */
  completed: string | undefined;
  freeBytes = 2 ** 40;
  copy = { id: 1, needsFrom: 1 };
  archiveNeedsFrom: string | undefined;
  followers = new Followers(this.#modules());
  #attempts = 0;

  async assign(row: AssignedVolume | undefined): Promise<void> {
    this.followers.assign({ self: SELF, volumes: new Map(row && [[row.id, row]]) });
    await this.clock.advance(1);
  }

  /** Lets the follower reach a segment, and the node notice that. */
  async receive(last: number): Promise<void> {
    for (let next = (this.segments.at(-1) ?? 0) + 1; next <= last; next++) this.segments.push(next);
    await this.clock.advance(6_000);
  }

  async restartDaemon(row: AssignedVolume): Promise<void> {
    await this.followers[Symbol.asyncDispose]();
    this.followers = new Followers(this.#modules());
    await this.assign(row);
  }

  #modules(): FollowersModules {
    const standby = () =>
      ({ id: this.copy.id, kind: 'standby', stamp: stampOf(1), isComplete: true }) as const;
    return {
      folders: this.#folders(),
      processes: {
        keys: () => (this.running ? [KEY] : []),
        run: async (_, spec) => {
          this.running = spec;
        },
        stop: async () => {
          this.running = undefined;
        },
        catchUp: async () => false,
        lastCompleted: async () => this.completed,
        contact: () =>
          this.running && { hasContact: this.hasContact, attempts: this.isTrying ? ++this.#attempts : 0 },
        recentError: async () => this.error,
      },
      disk: {
        read: async () => ({ asides: [], standby: standby() }),
        stagingPaths: () => ({ stagingPath: '', workPath: '', standbyPath: '/standby' }),
      },
      driver: {
        gapIn: (segments, first) => gapIn(segments, first, SEGMENT_BYTES),
        neededFrom: async () => nameOf(this.copy.needsFrom),
      },
      archives: {
        assign: () => undefined,
        needsFrom: () => this.archiveNeedsFrom,
        reportOf: () => undefined,
        release: async () => undefined,
      },
      onChange: () => undefined,
      clock: this.clock,
      log: nullLog,
    };
  }

  #folders(): FollowersModules['folders'] {
    const segmentOf = (number: number): Segment => ({
      ...{ name: nameOf(number), file: nameOf(number), bytes: SEGMENT_BYTES },
      isPartial: number === this.segments.at(-1),
    });
    return {
      list: () => (this.stored ? [this.stored] : []),
      create: async (chain) => {
        this.stored = chain;
      },
      update: async (chain) => {
        this.stored &&= chain;
      },
      tail: async () => undefined,
      segments: async () => {
        if (this.stored === undefined) throw Object.assign(new Error('no directory'), { code: 'ENOENT' });
        return this.segments.map(segmentOf);
      },
      removeSegments: async (_, old) => {
        this.segments = this.segments.filter((number) => !old.some(({ name }) => name === nameOf(number)));
      },
      remove: async () => {
        [this.stored, this.segments] = [undefined, []];
      },
      freeBytes: async () => this.freeBytes,
    };
  }
}
