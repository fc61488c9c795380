import { type ConfChangeSingle, EntryType, encodeConfChange, MessageType } from 'raft-ts';
import type { Member } from '#manager/consensus/consensus.ts';
import { type ConsensusLimits, DEFAULT_LIMITS, type StartOpts } from '#manager/consensus/opts.ts';
import type { Log } from '#proto/base/log.ts';
import { type Random, randomInt } from '#proto/base/random.ts';
import { RaftChecker } from '../checks/raft-checker.ts';
import { MemberChanges } from '../faults/member-changes.ts';
import { SimTime } from '../time.ts';
import { type Bug, type ProcessFollower, SimManager, type SmallEntries } from './manager.ts';
import { SimNetwork } from './network.ts';

export interface SimGroupOpts {
  readonly members: number;
  readonly limits: Partial<ConsensusLimits>;
  readonly smallEntries?: SmallEntries | undefined;
  readonly leaseReads: boolean;
  readonly bug: Bug;
  /** See TimeOpts. */
  readonly finishesTurns?: boolean;
}

export interface SimGroupModules {
  readonly random: Random;
  /** Called with a description of each event. */
  readonly note: (text: string) => void;
  readonly log: Log;
  readonly follower?: ProcessFollower;
}

const STARTS_WITHIN_MS = 20_000;
/** Largest difference in clock speed; with lease reads only what raft-ts allows. */
const CLOCK_SPREAD = 0.6;
const CLOCK_SPREAD_WITH_LEASES = 0.06;
/** Members beyond the initial ones. */
const MEMBERS_MORE_MAX = 2;

/** A simulated group of managers. */
export class SimGroup {
  readonly time: SimTime;
  readonly checker = new RaftChecker();
  readonly network: SimNetwork;
  readonly managers: SimManager[] = [];
  readonly #opts: SimGroupOpts;
  readonly #modules: SimGroupModules;
  readonly changes: MemberChanges;
  /** Removed members, which may still run. */
  readonly strangers: SimManager[] = [];
  /** Members that never started. */
  readonly absent: { readonly manager: SimManager; readonly start: StartOpts }[] = [];
  /** True while clients are not served, because the surviving state is being determined. */
  isClosed = false;
  #named = 0;
  ends = 0;

  constructor(opts: SimGroupOpts, modules: SimGroupModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.time = new SimTime(modules.random, opts);
    const { votesAtOnce = false, keepsOldId = false } = opts.bug;
    const changesOpts = { managersMax: opts.members + MEMBERS_MORE_MAX, votesAtOnce, keepsOldId };
    this.changes = new MemberChanges(changesOpts, this, modules.random);
    const quiet = { lossChance: 0, doubleChance: 0, lateChance: 0, snapshotBreakChance: 0 };
    this.network = new SimNetwork(
      { delayMsMin: 0.5, delayMsMax: 1.5, ...quiet },
      { time: this.time, random: modules.random, sent: (message) => this.checker.sent(message) },
    );
  }

  /**
   * Starts the first manager and adds the others one by one, while no faults occur. `found` is called when the first one
   * leads.
   */
  async form(found: (first: SimManager) => Promise<void> = async () => undefined): Promise<void> {
    const first = this.make();
    this.managers.push(first);
    await this.ended(first.start({ kind: 'bootstrap' }));
    await this.until(() => this.leader() !== undefined, 'the first manager leads');
    await this.ended(found(first));
    for (let count = 1; count < this.#opts.members; count += 1) {
      await this.until(() => this.leader() !== undefined, 'somebody leads');
      await this.ended(this.changes.add());
      await this.until(() => this.voters().length === count + 1, 'who joined votes');
    }
  }

  note(text: string): void {
    this.#modules.note(text);
  }

  leader(): SimManager | undefined {
    return this.managers.filter(({ leading }) => leading).sort((a, b) => b.term - a.term)[0];
  }

  /** Returns the members known to the leader. */
  members(): readonly Member[] {
    return this.leader()?.life?.raftModules?.consensus.members() ?? [];
  }

  voters(): Member[] {
    return this.members().filter(({ learner }) => !learner);
  }

  /** Returns true if all members vote and have applied everything up to `index`. */
  hasAll(index: number): boolean {
    const members = this.members();
    const has = ({ nodeId, learner }: Member): boolean => {
      const manager = this.managers.find((other) => other.nodeId === nodeId);
      // If the leader failed while a manager joined, that manager may not have received the result, so it joins
      // again.
      if (manager === undefined) return learner;
      return !learner && (manager.life?.machine.version ?? 0) >= index;
    };
    return members.length > 0 && members.every(has);
  }

  end(manager: SimManager, power: boolean): void {
    if (manager.life === undefined) return;
    this.note(`fault: ${manager.name} ${power ? 'loses power' : 'is killed'}`);
    this.ends += 1;
    manager.end(power);
  }

  /** Does nothing if the manager runs, or was removed and has no state. */
  restart(manager: SimManager): void {
    if (manager.life !== undefined || (manager.isStranger && manager.raftId === 0)) return;
    this.note(`fault: ${manager.name} starts`);
    void manager.start();
  }

  /** Proposes a change of several members directly to Raft; no command does this. */
  propose(leader: SimManager, changes: readonly ConfChangeSingle[]): void {
    const data = encodeConfChange({ transition: 'auto', changes, context: new Uint8Array() });
    this.network.tell(leader.raftAddr, {
      type: MessageType.Prop,
      to: leader.raftId,
      from: leader.raftId,
      term: 0,
      entries: [{ type: EntryType.ConfChangeV2, term: 0, index: 0, data }],
    });
  }

  /** Moves the manager from the members to the removed ones. */
  letGo(manager: SimManager): void {
    this.managers.splice(this.managers.indexOf(manager), 1);
    this.strangers.push(manager);
    manager.isStranger = true;
  }

  /** Moves the manager to the members. */
  takeIn(manager: SimManager): void {
    if (manager.isStranger) this.strangers.splice(this.strangers.indexOf(manager), 1);
    manager.isStranger = false;
    this.managers.push(manager);
  }

  /** Loses all other machines and their messages for good. The group stays closed. */
  loseAllBut(survivor: SimManager, power: boolean): void {
    this.note(`fault: all but ${survivor.name} are gone for good`);
    this.isClosed = true;
    for (const manager of [...this.managers, ...this.strangers]) {
      manager.end(power);
      manager.isStranger = false;
    }
    this.managers.splice(0, this.managers.length, survivor);
    this.strangers.splice(0);
    this.absent.splice(0);
    this.network.forgetAll();
    this.network.heal();
    survivor.repair();
  }

  /** Ends all faults and starts every manager. */
  recover(): void {
    this.changes.end();
    this.network.heal();
    const quiet = { lossChance: 0, doubleChance: 0, lateChance: 0, snapshotBreakChance: 0 };
    this.network.opts = { ...this.network.opts, ...quiet };
    for (const manager of [...this.managers, ...this.strangers]) {
      manager.repair();
      if (manager.life !== undefined) manager.life.disk.operationsLeft = Number.POSITIVE_INFINITY;
      if (!manager.isStranger) this.restart(manager);
    }
  }

  /** A manager that never ran cannot have the state that a voter promises to keep. */
  checkAbsent(): void {
    for (const { manager } of this.absent)
      if (this.voters().some(({ nodeId }) => nodeId === manager.nodeId))
        this.checker.violate(`members: ${manager.name} votes, and has never run`);
  }

  /** Advances time until the condition holds; reports a violation if it does not within the limit. */
  async until(condition: () => boolean, what: string, withinMs = STARTS_WITHIN_MS): Promise<void> {
    const { time, checker } = this;
    await time.run(time.nowMs + withinMs, () => checker.violation !== undefined || condition());
    if (!condition()) checker.violate(`progress: waited in vain until ${what}`);
  }

  /** Advances time until the promise is settled. */
  async ended(promise: Promise<unknown>): Promise<void> {
    let done = false;
    void promise.finally(() => {
      done = true;
    });
    await this.until(() => done, 'what was begun ends');
  }

  /** Creates a machine without a running process. */
  make(): SimManager {
    this.#named += 1;
    const { random, log, follower } = this.#modules;
    const { bug, limits, leaseReads, smallEntries } = this.#opts;
    const spread = (random.next() - 0.5) * (leaseReads ? CLOCK_SPREAD_WITH_LEASES : CLOCK_SPREAD);
    const name = `m${this.#named}`;
    const manager = new SimManager(
      {
        name,
        clockRate: bug.clockRate?.(this.#named) ?? 1 + spread,
        smallEntries,
        core: {
          limits: { ...DEFAULT_LIMITS, snapshotPauseMs: 0, ...limits },
          reads: leaseReads ? 'lease' : 'safe',
        },
        bug,
      },
      {
        time: this.time,
        random,
        network: this.network,
        checker: this.checker,
        log,
        follower,
        onEnd: (ended) => this.end(ended, randomInt(random, 2) === 0),
      },
    );
    return manager;
  }
}
