import { ConsensusClient } from '#manager/consensus/client/consensus-client.ts';
import type { Member, RaftLog, RaftModules, StateMachine } from '#manager/consensus/consensus.ts';
import { ConsensusServer } from '#manager/consensus/consensus-server.ts';
import type { ServerOpts, StartOpts } from '#manager/consensus/opts.ts';
import type { StartTransport, Transport, TransportEvents } from '#manager/consensus/peers/transport.ts';
import { type ServerPort, toPostedError } from '#manager/consensus/protocol.ts';
import { hasRaftState } from '#manager/consensus/state.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import { PROPOSER_OPTS } from '#manager/store/proposer.ts';
import { ReplicatedStore } from '#manager/store/store.ts';
import type { Log } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { SimDisk } from '../../../unit/manager/consensus/support/sim-disk.ts';
import { CheckedMachine, checkedLog } from '../checks/checked-machine.ts';
import type { RaftChecker } from '../checks/raft-checker.ts';
import { type Owner, type SimTime, SkewedClock } from '../time.ts';
import { inProcessPorts } from './in-process.ts';
import type { SimNetwork } from './network.ts';
import { ProcessDisk } from './process-disk.ts';

/** How long the store waits for a write before it reports an unknown outcome. */
const WRITE_TIMEOUT_MS = 1500;

/** Used by every other manager, so that many of its writes are split into parts. */
const SMALL_ENTRIES = { entryBytesMax: 100, partBytes: 60 };
export type SmallEntries = typeof SMALL_ENTRIES;

/** Longest sync of a healthy disk. */
const SYNC_MS_MAX = 2;

/** A planted bug: parts that replace or wrap the correct ones. */
export interface Bug {
  readonly disk?: (disk: SimDisk) => SimDisk;
  /** Called between two runs of a manager's process. */
  readonly beforeRestart?: (disk: SimDisk, stateDir: string) => void;
  readonly machine?: (machine: StoreMachine, isRestart: boolean) => StateMachine;
  readonly port?: (port: ServerPort) => ServerPort;
  readonly raftLog?: (raftModules: RaftModules) => RaftLog;
  /** `isStranger` returns true if the manager was removed from the group. */
  readonly transport?: (
    transport: Transport,
    events: TransportEvents,
    isStranger: () => boolean,
  ) => Transport;
  /** Speed of each manager's clock. */
  readonly clockRate?: (number: number) => number;
  /** See ChangesOpts. */
  readonly votesAtOnce?: boolean;
  readonly keepsOldId?: boolean;
  /** Called before a manager continues alone. */
  readonly beforeAlone?: (disk: SimDisk, stateDir: string) => void;
}

export interface SimManagerOpts {
  readonly name: string;
  readonly clockRate: number;
  /** Replaces `SMALL_ENTRIES`. */
  readonly smallEntries?: SmallEntries | undefined;
  readonly core: Pick<ServerOpts, 'limits' | 'reads'>;
  readonly bug: Bug;
}

export interface SimManagerModules {
  readonly time: SimTime;
  readonly random: Random;
  readonly network: SimNetwork;
  readonly checker: RaftChecker;
  readonly log: Log;
  /** Called when the process must end: its disk failed, or it was to crash at this disk operation. */
  readonly onEnd: (manager: SimManager) => void;
  readonly follower?: ProcessFollower | undefined;
}

/** Runs other parts of the daemon in the same process. */
export interface ProcessFollower {
  started(manager: SimManager, life: ProcessState): void;
  /** `power`: the whole machine has lost power. */
  ended(manager: SimManager, life: ProcessState, power: boolean): void;
}

/** One run of a manager's process. */
export interface ProcessState extends Owner {
  readonly clock: SkewedClock;
  readonly disk: ProcessDisk;
  readonly machine: StoreMachine;
  readonly died: Promise<undefined>;
  readonly end: () => void;
  /** Set when the manager is up. */
  raftModules: RaftModules | undefined;
  store: ReplicatedStore | undefined;
}

export const STATE_DIR = 'state';

/** The machine of a manager: its disk, and its process while one runs. */
export class SimManager {
  readonly #opts: SimManagerOpts;
  readonly #modules: SimManagerModules;
  disk: SimDisk;
  life: ProcessState | undefined;
  raftId = 0;
  /** True if the manager was removed from the group. */
  isStranger = false;
  /** Longest duration of a disk write. */
  syncMsMax = SYNC_MS_MAX;
  /** How long a disk write blocks the whole process. */
  stallMsMax = 0;
  #start: StartOpts | undefined;
  lives = 0;

  constructor(opts: SimManagerOpts, modules: SimManagerModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.disk = this.#newDisk();
  }

  get name(): string {
    return this.#opts.name;
  }

  get nodeId(): NodeId {
    return `node-${this.name}` as NodeId;
  }

  get raftAddr(): string {
    return `${this.name}:1`;
  }

  get identity(): Omit<Member, 'raftId' | 'learner'> {
    return { nodeId: this.nodeId, raftAddr: this.raftAddr, controlAddr: `${this.name}:2` };
  }

  get leading(): boolean {
    return this.life?.raftModules?.consensus.leadership().leading === true;
  }

  /** Newest term that this manager knows. */
  get term(): number {
    return this.life?.raftModules?.consensus.leadership().term ?? 0;
  }

  /**
   * Starts the process; with `alone`, to continue without the other managers. Resolves when it is up or has failed.
   */
  async start(start?: StartOpts, alone = false): Promise<void> {
    this.#start = start ?? this.#start;
    const life = this.#beginLife();
    try {
      const raftModules = await this.#open(life, alone);
      if (life.gone) return;
      this.#start = undefined;
      life.store = this.#openStore(life, raftModules);
      const { self, term } = await raftModules.consensus.status();
      this.raftId = self.raftId;
      this.#modules.checker.restarted(self.raftId, term);
      life.raftModules = raftModules;
      this.#modules.follower?.started(this, life);
    } catch (error) {
      if (life.gone) return;
      if (!/ENOSPC|EIO/.test((error as Error).message))
        this.#modules.checker.violate(`start: ${this.name} does not start: ${(error as Error).stack}`);
      this.end(false);
    }
  }

  /** Stops the process in order: it hands over leadership, then closes everything. */
  async stop(): Promise<void> {
    const { life } = this;
    if (life?.raftModules === undefined) return;
    await Promise.race([life.raftModules[Symbol.asyncDispose](), life.died]);
    if (this.life === life) this.end(false);
  }

  /** Replaces the disk by an empty one. */
  forget(): void {
    this.disk = this.#newDisk();
    this.raftId = 0;
  }

  /** Kills the process; with `power`, the machine loses power and unsynced writes may be lost. */
  end(power: boolean): void {
    const { life } = this;
    if (life === undefined) return;
    this.life = undefined;
    life.gone = true;
    life.end();
    this.#modules.network.gone(this.raftAddr, !power);
    this.#modules.follower?.ended(this, life, power);
    this.disk.crash(power ? this.#modules.random : seededRandom(1));
  }

  /** Freezes the process: everything that falls due happens later. */
  pause(ms: number): void {
    if (this.life !== undefined) this.life.heldUntilMs = this.#modules.time.nowMs + ms;
  }

  /** Makes the disk healthy again. */
  repair(): void {
    this.disk.roomBytes = Number.POSITIVE_INFINITY;
    this.disk.failure = undefined;
    this.syncMsMax = SYNC_MS_MAX;
    this.stallMsMax = 0;
  }

  /** Runs a function in the process; returns undefined if the process ended first. */
  ask<T>(what: (life: ProcessState) => Promise<T> | T, delayMs: number): Promise<T | undefined> {
    const { life } = this;
    if (life?.raftModules === undefined) return Promise.resolve(undefined);
    const { time } = this.#modules;
    const answer = new Promise<T>((resolve, reject) => {
      const run = (): void => {
        Promise.resolve(what(life)).then(
          (value) => time.after(delayMs, () => resolve(value)),
          (error) => time.after(delayMs, () => reject(error)),
        );
      };
      time.after(delayMs, run, life);
    });
    return Promise.race([answer, life.died]);
  }

  #beginLife(): ProcessState {
    const { time, checker } = this.#modules;
    const died = Promise.withResolvers<undefined>();
    const owner: Owner = { heldUntilMs: 0, gone: false };
    const disk = new ProcessDisk({
      disk: this.disk,
      isGone: () => owner.gone,
      crash: () => this.#modules.onEnd(this),
      synced: () => this.#maybeStall(),
    });
    const life: ProcessState = Object.assign(owner, {
      clock: new SkewedClock(this.#opts.clockRate, time, owner),
      disk,
      machine: new StoreMachine(),
      died: died.promise,
      end: () => died.resolve(undefined),
      raftModules: undefined,
      store: undefined,
    });
    if (this.life !== undefined) checker.violate(`${this.name} is started twice`);
    this.life = life;
    this.lives += 1;
    return life;
  }

  #newDisk(): SimDisk {
    const disk = new SimDisk();
    return this.#opts.bug.disk?.(disk) ?? disk;
  }

  #maybeStall(): void {
    if (this.stallMsMax > 0) this.pause(this.#modules.random.next() * this.stallMsMax);
  }

  /** Starts consensus with simulated parts, like openLocalConsensus. */
  async #open(life: ProcessState, alone: boolean): Promise<RaftModules> {
    const { bug, core } = this.#opts;
    const ports = inProcessPorts();
    const corePort = bug.port?.(ports.core) ?? ports.core;
    const stateMachine = this.#checked(life);
    const client = new ConsensusClient(core.limits.proposalsWaitingMax, {
      port: ports.host,
      stateMachine,
      onFailure: (error) => this.#failed(life, error),
      close: async () => undefined,
    });
    const start = this.#startOpts(life);
    if (start.kind === 'restart') bug.beforeRestart?.(this.disk, STATE_DIR);
    if (alone) bug.beforeAlone?.(this.disk, STATE_DIR);
    const self = this.identity;
    const opts: ServerOpts = { ...core, stateDir: STATE_DIR, self, start, forceNewCluster: alone };
    try {
      await ConsensusServer.start(opts, this.#coreModules(life), corePort);
    } catch (error) {
      ports.core.post({ kind: 'failed', failure: toPostedError(error) });
    }
    await client.started;
    return client;
  }

  /** A manager whose first start failed repeats it. */
  #startOpts({ disk }: ProcessState): StartOpts {
    if (this.#start === undefined || hasRaftState(disk, STATE_DIR)) return { kind: 'restart' };
    return this.#start;
  }

  #coreModules(life: ProcessState) {
    const { network, log, random } = this.#modules;
    const own = seededRandom(randomInt(random, 2 ** 31));
    return {
      clock: life.clock,
      random: own,
      disk: life.disk,
      soon: (work: () => void) => void life.clock.timer(own.next() * this.syncMsMax, work),
      startTransport: this.#badTransport(network.starter(life)),
      log: log.child(this.name),
      metrics: nullMetrics,
    };
  }

  #badTransport(start: StartTransport): StartTransport {
    const { transport: bad } = this.#opts.bug;
    if (bad === undefined) return start;
    return async (self, events) => bad(await start(self, events), events, () => this.isStranger);
  }

  #checked(life: ProcessState): StateMachine {
    const { checker } = this.#modules;
    const inner = this.#opts.bug.machine?.(life.machine, this.lives > 1) ?? life.machine;
    const opts = { name: this.name, term: () => checker.termOf(this.raftId), isGone: () => life.gone };
    return new CheckedMachine(opts, inner, { machine: life.machine, checker });
  }

  #openStore(life: ProcessState, raftModules: RaftModules): ReplicatedStore {
    const { checker, random } = this.#modules;
    const raftLog = this.#opts.bug.raftLog?.(raftModules) ?? raftModules.raftLog;
    const entries = this.raftId % 2 === 0 ? (this.#opts.smallEntries ?? SMALL_ENTRIES) : {};
    const opts = { ...PROPOSER_OPTS, ...entries, timeoutMs: WRITE_TIMEOUT_MS };
    return new ReplicatedStore(opts, {
      machine: life.machine,
      consensus: raftModules.consensus,
      raftLog: checkedLog(raftLog, checker, () => life.gone),
      clock: life.clock,
      random,
      metrics: nullMetrics,
    });
  }

  #failed(life: ProcessState, error: Error): void {
    if (life.gone) return;
    if (this.disk.failure !== undefined) this.#modules.onEnd(this);
    else this.#modules.checker.violate(`${this.name} stopped: ${error.stack}`);
  }
}
