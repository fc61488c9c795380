import { ConfChangeType, type ConfChangeSingle as Single } from 'raft-ts';
import type { Member } from '#manager/consensus/consensus.ts';
import type { StartOpts } from '#manager/consensus/opts.ts';
import type { Random } from '#proto/base/random.ts';
import type { SimManager } from '../group/manager.ts';
import type { SimTime } from '../time.ts';

/** What membership changes need of a SimGroup. */
interface ChangedGroup {
  readonly managers: readonly SimManager[];
  readonly absent: { readonly manager: SimManager; readonly start: StartOpts }[];
  readonly time: SimTime;
  readonly isClosed: boolean;
  note(text: string): void;
  leader(): SimManager | undefined;
  members(): readonly Member[];
  voters(): Member[];
  make(): SimManager;
  end(manager: SimManager, power: boolean): void;
  restart(manager: SimManager): void;
  propose(leader: SimManager, changes: readonly Single[]): void;
  letGo(manager: SimManager): void;
  takeIn(manager: SimManager): void;
}

export interface ChangesOpts {
  /** Maximum number of managers. */
  readonly managersMax: number;
  /** Planted bug: a manager that joins as a learner becomes a voter at once. */
  readonly votesAtOnce: boolean;
  /** Planted bug: a removed manager returns under its old member id. */
  readonly keepsOldId: boolean;
}

/** How long a removed manager may continue without learning of its removal; some continue for good. */
const LEFT_RUNNING_MS_MAX = 500;
const RUNS_ON_CHANCE = 0.4;
/** Time between a manager's removal and its return. */
const AWAY_MS_MAX = 800;
/** A manager that is down for this long counts as lost. */
const LOST_AFTER_MS = 250;
/** Time limit for a change of several members. */
const SEVERAL_WITHIN_MS = 1500;
const POLL_EVERY_MS = 20;

/** Changes the membership of the group, one change at a time, while everything else continues. */
export class MemberChanges {
  readonly #opts: ChangesOpts;
  readonly #group: ChangedGroup;
  readonly #random: Random;
  #changing = false;
  #ended = false;
  count = 0;

  constructor(opts: ChangesOpts, group: ChangedGroup, random: Random) {
    this.#opts = opts;
    this.#group = group;
    this.#random = random;
  }

  /** Starts no further changes. */
  end(): void {
    this.#ended = true;
  }

  /** Adds a new manager and starts it. */
  async add(): Promise<void> {
    if (!this.#hasRoom()) return;
    const done = await this.#change('adds a manager', (leader) => this.#letIn(leader, this.#group.make()));
    if (done === undefined) this.#group.note('nobody was let in');
  }

  /** Adds a new manager that never starts. */
  async addAbsent(): Promise<void> {
    const { absent } = this.#group;
    if (!this.#hasRoom() || absent.length > 0) return;
    await this.#change('adds a manager that does not come', async (leader) => {
      const manager = this.#group.make();
      const start = await this.#admitted(leader, manager);
      if (start === undefined) return undefined;
      absent.push({ manager, start });
      if (this.#opts.votesAtOnce)
        this.#group.propose(leader, [{ type: ConfChangeType.AddNode, nodeId: start.raftId }]);
      return true;
    });
  }

  /** Returns true if the removal is confirmed. */
  async remove(manager: SimManager): Promise<boolean> {
    const { managers, time } = this.#group;
    if (this.#group.voters().length <= 1 || manager.raftId === 0) return false;
    const done = await this.#change(`removes ${manager.name}`, (leader) => takeOut(leader, manager));
    if (done !== true || !managers.includes(manager)) return false;
    this.#group.letGo(manager);
    if (this.#random.next() >= RUNS_ON_CHANCE)
      time.after(this.#random.next() * LEFT_RUNNING_MS_MAX, () => {
        if (manager.isStranger) manager.end(false);
      });
    return true;
  }

  async replace(manager: SimManager): Promise<void> {
    await this.add();
    await this.remove(manager);
  }

  /** Replaces a lost manager by a spare; the lost one returns later with its old state. */
  async replaceLost(manager: SimManager): Promise<void> {
    const { time } = this.#group;
    this.#group.end(manager, this.#random.next() < 0.5);
    await time.sleep(LOST_AFTER_MS);
    if (manager.life !== undefined) return;
    await this.replace(manager);
    await time.sleep(this.#random.next() * AWAY_MS_MAX);
    if (manager.isStranger) this.#group.restart(manager);
  }

  /** Demotes a manager, which loses its state, and promotes it again later. */
  async demote(manager: SimManager): Promise<void> {
    const { time } = this.#group;
    const { raftId } = manager;
    if (!(await this.remove(manager))) return;
    await time.sleep(this.#random.next() * LEFT_RUNNING_MS_MAX);
    manager.end(false);
    manager.forget();
    await time.sleep(this.#random.next() * AWAY_MS_MAX);
    if (!manager.isStranger) return;
    await this.#change(`lets ${manager.name} in again`, (leader) =>
      this.#opts.keepsOldId ? this.#begin(manager, asBefore(leader, raftId)) : this.#letIn(leader, manager),
    );
  }

  /** Changes several members in one step. No command does this, but Raft supports it. */
  async changeSeveral(): Promise<void> {
    await this.#change('changes several members', async (leader) => {
      const changes = this.#someChanges(leader);
      if (changes.length < 2) return undefined;
      this.#group.note(
        `members: ${changes.map(({ type, nodeId }) => `${NAMES[type]} ${nodeId}`).join(', ')}`,
      );
      this.#group.propose(leader, changes);
      return this.#removedAll(changes);
    });
  }

  /** The leader is never among them: its removal would leave no manager that knows the result (MembershipAdmin). */
  #someChanges(leader: SimManager): Single[] {
    const changes: Single[] = [];
    const stays = leader.raftId;
    for (const { raftId: nodeId, learner } of this.#group.members()) {
      if (nodeId === stays || !this.#group.managers.some(({ raftId }) => raftId === nodeId)) continue;
      const dice = this.#random.next();
      if (learner && dice < 0.7) changes.push({ type: ConfChangeType.AddNode, nodeId });
      if (!learner && dice < 0.25) changes.push({ type: ConfChangeType.RemoveNode, nodeId });
      else if (!learner && dice < 0.6) changes.push({ type: ConfChangeType.AddLearnerNode, nodeId });
    }
    return changes;
  }

  /** Removed members continue to run: the others may need their votes until they know of the change. */
  async #removedAll(changes: readonly Single[]): Promise<true | undefined> {
    const { time, managers } = this.#group;
    const removed = changes.filter(({ type }) => type === ConfChangeType.RemoveNode).map((one) => one.nodeId);
    const isDone = (): boolean => {
      const members = this.#group.members();
      return members.length > 0 && members.every(({ raftId }) => !removed.includes(raftId));
    };
    for (let ms = 0; ms < SEVERAL_WITHIN_MS && !isDone(); ms += POLL_EVERY_MS)
      await time.sleep(POLL_EVERY_MS);
    if (!isDone()) return undefined;
    for (const manager of managers.filter(({ raftId }) => removed.includes(raftId)))
      this.#group.letGo(manager);
    return true;
  }

  #hasRoom(): boolean {
    return this.#group.managers.length < this.#opts.managersMax;
  }

  async #letIn(leader: SimManager, manager: SimManager): Promise<true | undefined> {
    return this.#begin(manager, await this.#admitted(leader, manager));
  }

  async #admitted(leader: SimManager, manager: SimManager) {
    const added = await leader.ask(
      async ({ raftModules }) => ({
        member: await raftModules?.membership.addMember(manager.identity),
        members: raftModules?.consensus.members() ?? [],
      }),
      1,
    );
    if (added?.member === undefined) return undefined;
    return { kind: 'join', raftId: added.member.raftId, members: added.members } as const;
  }

  async #begin(manager: SimManager, start: StartOpts | undefined): Promise<true | undefined> {
    if (start === undefined || this.#group.isClosed) return undefined;
    this.#group.takeIn(manager);
    await manager.start(start);
    return true;
  }

  /** Returns undefined if the change failed or its outcome is unknown. */
  async #change<T>(what: string, work: (leader: SimManager) => Promise<T>): Promise<T | undefined> {
    const leader = this.#group.leader();
    if (leader === undefined || this.#changing || this.#ended) return undefined;
    this.#changing = true;
    try {
      this.#group.note(`members: ${leader.name} ${what}`);
      const done = await work(leader);
      if (done !== undefined) this.count += 1;
      return done;
    } catch (error) {
      this.#group.note(`members: not done: ${(error as Error).message}`);
      return undefined;
    } finally {
      this.#changing = false;
    }
  }
}

const NAMES = ['voter', 'no more', 'the same', 'learner'] as const;

function takeOut(leader: SimManager, { raftId }: SimManager): Promise<true | undefined> {
  return leader.ask(async ({ raftModules }) => {
    await raftModules?.membership.removeMember(raftId);
    return true as const;
  }, 1);
}

function asBefore(leader: SimManager, raftId: number): StartOpts {
  return { kind: 'join', raftId, members: leader.life?.raftModules?.consensus.members() ?? [] };
}
