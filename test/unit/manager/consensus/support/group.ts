import type {
  CommittedEntry,
  Consensus,
  Member,
  Membership,
  RaftLog,
  RaftModules,
  StateMachine,
} from '#manager/consensus/consensus.ts';
import type { Peer } from '#manager/consensus/log/membership.ts';
import { type ConsensusLimits, DEFAULT_LIMITS, type StartOpts } from '#manager/consensus/opts.ts';
import { type Log, nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { type Random, seededRandom } from '#proto/base/random.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { openInProcessConsensus } from '#test/support/sim/group/in-process.ts';
import { settlePromises, VirtualClock } from '#test/support/virtual-clock.ts';
import { MemoryNetwork } from './memory-network.ts';
import { SimDisk } from './sim-disk.ts';

/** State machine that records every entry and throws if one is out of order. */
export class Journal implements StateMachine {
  lines: string[] = [];
  index = 0;
  restores = 0;

  apply(entries: readonly CommittedEntry[]): void {
    for (const { index, data } of entries) {
      if (index !== this.index + 1) throw new Error(`entry ${index} follows ${this.index}`);
      this.index = index;
      if (data.length > 0) this.lines.push(Buffer.from(data).toString());
    }
  }

  *snapshot(): Generator<Uint8Array> {
    const lines = [...this.lines];
    for (const line of lines) yield Buffer.from(line);
  }

  async restore(chunks: AsyncIterable<Uint8Array>, index: number): Promise<void> {
    const lines: string[] = [];
    for await (const chunk of chunks) lines.push(Buffer.from(chunk).toString());
    this.lines = lines;
    this.index = index;
    this.restores += 1;
  }
}

/** One manager; its disk survives its process. */
export interface Manager {
  readonly name: string;
  readonly disk: SimDisk;
  journal: Journal;
  /** Undefined while the process does not run. */
  raftModules: RaftModules | undefined;
  failure: Error | undefined;
  raftId: number;
}

const LIMITS: ConsensusLimits = { ...DEFAULT_LIMITS, segmentBytes: 64 * 1024, snapshotPauseMs: 0 };

/** Managers in one process, with a shared simulated clock. */
export class Group {
  readonly clock = new VirtualClock();
  readonly network = new MemoryNetwork(this.clock);
  readonly random: Random;
  readonly managers = new Map<string, Manager>();
  readonly limits: ConsensusLimits;
  readonly log: Log;

  constructor(opts: { seed?: number; limits?: Partial<ConsensusLimits>; log?: Log } = {}) {
    this.random = seededRandom(opts.seed ?? 1);
    this.limits = { ...LIMITS, ...opts.limits };
    this.log = opts.log ?? nullLog;
  }

  /** Starts a group of this many voters and returns it with its leader. */
  static async of(
    count: number,
    opts: { seed?: number; limits?: Partial<ConsensusLimits>; log?: Log } = {},
  ): Promise<Group> {
    const group = new Group(opts);
    await group.bootstrap('m1');
    for (let number = 2; number <= count; number += 1) await group.join(`m${number}`);
    return group;
  }

  manager(name: string): Manager {
    const there = this.managers.get(name);
    if (there !== undefined) return there;
    const manager: Manager = {
      name,
      disk: new SimDisk(),
      journal: new Journal(),
      raftModules: undefined,
      failure: undefined,
      raftId: 0,
    };
    this.managers.set(name, manager);
    return manager;
  }

  raftModules(name: string): RaftModules {
    const { raftModules } = this.manager(name);
    if (raftModules === undefined) throw new Error(`${name} does not run`);
    return raftModules;
  }

  consensus(name: string): Consensus {
    return this.raftModules(name).consensus;
  }

  raftLog(name: string): RaftLog {
    return this.raftModules(name).raftLog;
  }

  membership(name: string): Membership {
    return this.raftModules(name).membership;
  }

  get running(): Manager[] {
    return [...this.managers.values()].filter((manager) => manager.raftModules !== undefined);
  }

  async bootstrap(name: string): Promise<void> {
    await this.start(name, { kind: 'bootstrap' });
    await this.until(() => this.leader()?.name === name, `${name} leads`);
  }

  /** Adds a manager and waits until it votes. */
  async join(name: string): Promise<Member> {
    const leader = (await this.awaitLeader()).name;
    const member = await this.resolved(this.membership(leader).addMember(this.identity(name)));
    const members = this.consensus(leader).members();
    await this.start(name, { kind: 'join', raftId: member.raftId, members });
    await this.until(() => this.isVoter(member.raftId), `${name} votes`);
    return member;
  }

  async start(name: string, start: StartOpts, more: { forceNewCluster?: boolean } = {}): Promise<void> {
    const manager = this.manager(name);
    manager.journal = new Journal();
    const { journal } = manager;
    const opening = openInProcessConsensus(
      { stateDir: 'state', self: this.identity(name), start, limits: this.limits, ...more },
      {
        clock: this.clock,
        random: this.random,
        disk: manager.disk,
        soon: (work) => void setImmediate(work),
        startTransport: this.network.start,
        stateMachine: journal,
        log: this.log.child(name),
        metrics: nullMetrics,
        onFailure: (error) => {
          // Errors of a killed process are ignored.
          if (manager.journal === journal && manager.raftModules !== undefined) manager.failure = error;
        },
      },
    );
    manager.raftModules = await this.resolved(opening);
    manager.raftId = (await this.resolved(manager.raftModules.consensus.status())).self.raftId;
  }

  restart(name: string): Promise<void> {
    return this.start(name, { kind: 'restart' });
  }

  /** Kills the process; with `power`, the machine, so that unsynced data may be lost. */
  kill(name: string, power = false): void {
    const manager = this.manager(name);
    const running = manager.raftModules;
    if (running === undefined) return;
    manager.raftModules = undefined;
    this.network.gone(this.peer(manager));
    manager.disk.crash(power ? this.random : seededRandom(1));
    void Promise.resolve(running[Symbol.asyncDispose]()).catch(() => undefined);
  }

  async stop(name: string): Promise<void> {
    const running = this.raftModules(name);
    this.manager(name).raftModules = undefined;
    await this.resolved(Promise.resolve(running[Symbol.asyncDispose]()));
  }

  leader(): Manager | undefined {
    return this.running
      .filter((manager) => manager.raftModules?.consensus.leadership().leading)
      .sort((a, b) => term(b) - term(a))[0];
  }

  async awaitLeader(): Promise<Manager> {
    await this.until(() => this.leader() !== undefined, 'somebody leads');
    return this.leader() as Manager;
  }

  isVoter(raftId: number): boolean {
    const members = this.leader()?.raftModules?.consensus.members() ?? [];
    return members.some((member) => member.raftId === raftId && !member.learner);
  }

  /** Proposes on the leader until the entry is committed. */
  async write(text: string): Promise<void> {
    for (let attempt = 0; attempt < 50; attempt += 1) {
      const { name } = await this.awaitLeader();
      try {
        await this.resolved(this.raftLog(name).propose(Buffer.from(text)));
        return;
      } catch {
        await this.clock.advance(20);
      }
    }
    throw new Error(`${text} could not be written`);
  }

  async writeAll(prefix: string, count: number): Promise<string[]> {
    const texts = Array.from({ length: count }, (_, at) => `${prefix}${at}`);
    for (const text of texts) await this.write(text);
    return texts;
  }

  /** Advances the clock until a promise settles. */
  async resolved<T>(promise: Promise<T>, withinMs = 60_000): Promise<T> {
    let done = false;
    const noted = promise.finally(() => {
      done = true;
    });
    noted.catch(() => undefined);
    await this.until(() => done, 'a promise settles', withinMs);
    return noted;
  }

  async until(condition: () => boolean, what: string, withinMs = 20_000): Promise<void> {
    const untilMs = this.clock.monotonicMs() + withinMs;
    for (let turn = 0; turn < 20 && !condition(); turn += 1) await settlePromises();
    while (!condition()) {
      const broken = [...this.managers.values()].find((manager) => manager.failure !== undefined);
      if (broken !== undefined) throw new Error(`${broken.name} failed`, { cause: broken.failure });
      if (this.clock.monotonicMs() > untilMs) throw new Error(`waited in vain until ${what}`);
      await this.clock.advance(5);
    }
  }

  async close(): Promise<void> {
    for (const manager of this.running) this.kill(manager.name);
    await this.clock.advance(10);
  }

  identity(name: string): { nodeId: NodeId; raftAddr: string; controlAddr: string } {
    return { nodeId: `node-${name}` as NodeId, raftAddr: `${name}:1`, controlAddr: `${name}:2` };
  }

  peer(manager: Manager): Peer {
    return { ...this.identity(manager.name), raftId: manager.raftId };
  }
}

function term(manager: Manager): number {
  return manager.raftModules?.consensus.leadership().term ?? 0;
}

/** Checks that every running manager has exactly these entries. */
export async function allHave(group: Group, lines: readonly string[]): Promise<void> {
  for (const { name, journal } of group.running)
    await group.until(() => journal.lines.length >= lines.length, `${name} has all`);
  for (const { name, journal } of group.running)
    if (journal.lines.join() !== lines.join()) throw new Error(`${name} has ${journal.lines.join()}`);
}
