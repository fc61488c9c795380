import { nullLog } from '#proto/base/log.ts';
import { type Random, randomInt, seededRandom } from '#proto/base/random.ts';
import { checkDistantGroup } from './checks/distance.ts';
import { OperationHistories } from './checks/operation-histories.ts';
import { Clients } from './clients.ts';
import { Disaster } from './faults/disaster.ts';
import { FaultInjector, type FaultKind } from './faults/fault-injector.ts';
import { SimGroup } from './group/group.ts';
import type { Bug } from './group/manager.ts';
import { type SimObject, simObjects } from './objects.ts';
import { TraceLog } from './trace-log.ts';

export interface HistoryOpts {
  readonly seed: number;
  /** Initial number of managers; by default 3, 5 or 7, depending on the seed. */
  readonly members?: number | undefined;
  readonly bug?: Bug;
  readonly leaseReads?: boolean;
  /** Faults to inject; by default all, depending on the seed. */
  readonly troubles?: readonly FaultKind[];
  /** All managers but one are lost for good at some moment; by default in some histories. */
  readonly disaster?: boolean;
  /** Called with a line of text for each event. */
  readonly tell?: (line: string) => void;
}

/** Result of a history. */
export interface HistoryReport {
  readonly seed: number;
  /** Description of the violation, if there was one. */
  readonly violation: string | undefined;
  readonly figures: Figures;
}

export type Figures = Readonly<
  Record<'leaders' | 'entries' | 'answered' | 'unknown' | 'ends' | 'snapshots' | 'changes', number>
>;

const STORM_MS = 4000;
const RECOVERS_WITHIN_MS = 60_000;
/** Time limit for operations that started while all managers were healthy. */
const LAST_WORDS_MS = 400;
const LEASE_SHARE = 0.15;
const DISASTER_SHARE = 0.08;
/** For each rare kind of fault, the share of histories that contain it. */
const RARE_SHARE = 0.2;
const RARE: readonly FaultKind[] = [
  'full disks',
  'handovers',
  'several members',
  'demotions',
  'absent members',
  'lost members',
];
/** After this time, all messages in transit have arrived. */
const QUIET_AFTER_MS = 900;
const QUIET_MS = 600;
const FAREWELL_SHARE = 0.25;
const DISTANCE_SHARE = 0.08;

/**
 * Runs one history: a group forms, clients use it while faults occur, then all faults end and the group must recover.
 * Never throws.
 */
export async function simulate(opts: HistoryOpts): Promise<HistoryReport> {
  const history = new History(opts);
  return history.run();
}

class History {
  readonly #opts: HistoryOpts;
  readonly #random: Random;
  readonly #group: SimGroup;
  readonly #histories = new OperationHistories();
  readonly #objects: readonly SimObject[];
  readonly #clients: Clients;
  readonly #leaseReads: boolean;

  constructor(opts: HistoryOpts) {
    this.#opts = opts;
    const random = seededRandom(opts.seed);
    this.#random = random;
    const members = opts.members ?? ([3, 3, 5, 5, 7][randomInt(random, 5)] as number);
    const isWithLeases = random.next() < LEASE_SHARE;
    this.#leaseReads = opts.leaseReads ?? isWithLeases;
    const note = (text: string): void => this.#tell(text);
    this.#group = new SimGroup(
      { members, limits: limitsOf(random), leaseReads: this.#leaseReads, bug: opts.bug ?? {} },
      { random, note, log: opts.tell === undefined ? nullLog : new TraceLog(note, '') },
    );
    this.#objects = someOf(simObjects(this.#histories), random);
    this.#clients = new Clients(
      { count: 2 + randomInt(random, 5), operationsMax: 250, pauseMsMax: 10 + random.next() * 150 },
      {
        time: this.#group.time,
        random,
        note,
        objects: this.#objects,
        managers: () => (this.#group.isClosed ? [] : this.#group.managers),
      },
    );
  }

  async run(): Promise<HistoryReport> {
    const { checker } = this.#group;
    for (const part of [this.#form, this.#storm, this.#recover, this.#settle])
      if (checker.violation === undefined) await part.call(this);
    if (checker.violation === undefined) this.#judge();
    if (checker.violation !== undefined) this.#tell(`VIOLATION ${checker.violation}`);
    return this.#report();
  }

  #form(): Promise<void> {
    return this.#group.form();
  }

  async #storm(): Promise<void> {
    const { time, checker, network } = this.#group;
    network.opts = { ...network.opts, ...networkOf(this.#random) };
    const everyMsMax = 60 + this.#random.next() * 500;
    const troubles = this.#opts.troubles ?? this.#troubles();
    const opts = { everyMsMax, troubles };
    const faults = new FaultInjector(opts, this.#group, this.#random);
    this.#clients.start();
    void faults.run();
    const untilMs = time.nowMs + STORM_MS;
    if (this.#opts.disaster ?? this.#random.next() < DISASTER_SHARE) await this.#disaster(faults);
    await time.run(untilMs, () => checker.violation !== undefined);
    faults.stop();
  }

  /** Loses all managers but one at a random moment. */
  async #disaster(faults: FaultInjector): Promise<void> {
    const { time, checker } = this.#group;
    await time.run(time.nowMs + this.#random.next() * STORM_MS, () => checker.violation !== undefined);
    const disaster = new Disaster(this.#group, this.#random, (view) => {
      for (const object of this.#objects) object.restart(view);
    });
    let isOver = false;
    void faults
      .waitFor(() => disaster.happen())
      .finally(() => {
        isOver = true;
      });
    await this.#group.until(() => isOver, 'one went on alone', RECOVERS_WITHIN_MS);
  }

  #troubles(): FaultKind[] {
    const troubles: FaultKind[] = ['ends', 'ends', 'cuts', 'cuts', 'disks', 'others'];
    // A frozen process loses ticks, on which leases rely.
    if (!this.#leaseReads) troubles.push('hangs', 'hangs');
    if (!this.#leaseReads && this.#random.next() < RARE_SHARE) troubles.push('stalls', 'stalls');
    for (const rare of RARE) if (this.#random.next() < RARE_SHARE) troubles.push(rare, rare);
    if (this.#random.next() < 0.5) troubles.push('members');
    return troubles;
  }

  /** Every manager must catch up, and the group must accept writes. */
  async #recover(): Promise<void> {
    const group = this.#group;
    this.#tell('all is well again');
    group.recover();
    const goal = group.checker.lastApplied + 1;
    const isDone = (): boolean => group.hasAll(goal);
    void this.#useAll(isDone);
    await group.until(isDone, 'all have everything', RECOVERS_WITHIN_MS);
  }

  async #useAll(isDone: () => boolean): Promise<void> {
    while (!isDone() && this.#group.checker.violation === undefined) {
      for (const manager of this.#group.managers)
        if (manager.life === undefined) this.#group.restart(manager);
      this.#group.checkAbsent();
      await this.#clients.useAll('last');
      await this.#group.time.sleep(100);
    }
  }

  /** Waits for operations in progress; then all managers must have the same state. */
  async #settle(): Promise<void> {
    const { time, managers, checker } = this.#group;
    this.#clients.stop();
    await time.run(time.nowMs + LAST_WORDS_MS, () => checker.violation !== undefined);
    await this.#group.until(
      () => this.#group.hasAll(checker.lastApplied),
      'all have the last',
      RECOVERS_WITHIN_MS,
    );
    for (const { life, name } of managers)
      if (life?.raftModules !== undefined) checker.hash(name, life.machine.version, life.machine.hash());
    if (checker.violation === undefined && this.#group.strangers.length > 0) await this.#stayQuiet();
    if (checker.violation !== undefined) return;
    const dice = this.#random.next();
    if (dice < FAREWELL_SHARE) await this.#farewell();
    else if (dice < FAREWELL_SHARE + DISTANCE_SHARE) await checkDistantGroup(this.#group, this.#random);
  }

  /** A healthy leader that is stopped must hand over leadership first. */
  async #farewell(): Promise<void> {
    const group = this.#group;
    const leader = group.leader();
    if (leader === undefined || group.voters().length < 2) return;
    await group.ended(leader.stop());
    const followed = group.managers.some(({ life }) => {
      const next = life?.raftModules?.consensus.leadership().leader;
      return next !== undefined && next.raftId !== leader.raftId;
    });
    if (!followed) group.checker.violate(`handover: ${leader.name} stopped, and nobody leads in its place`);
  }

  /** Removed members that still run must not disturb the group. */
  async #stayQuiet(): Promise<void> {
    const group = this.#group;
    for (const stranger of group.strangers) if (this.#random.next() < 0.5) group.restart(stranger);
    await group.time.run(group.time.nowMs + QUIET_AFTER_MS);
    const before = group.leader();
    const term = before?.term;
    await group.time.run(group.time.nowMs + QUIET_MS);
    if (group.leader() !== before || before?.term !== term)
      group.checker.violate(`quiet: ${before?.name} does not lead on in term ${term} though all is well`);
  }

  #judge(): void {
    const { checker } = this.#group;
    checker.checkProposals();
    const wrong = this.#histories.check();
    if (wrong !== undefined) checker.violate(wrong);
  }

  #tell(text: string): void {
    this.#opts.tell?.(`${this.#group.time.nowMs.toFixed(1).padStart(9)} ${text}`);
  }

  #report(): HistoryReport {
    const { checker, network, ends } = this.#group;
    const changes = this.#group.changes.count;
    const { answered, unknown } = this.#clients;
    const figures: Figures = {
      leaders: checker.leaders,
      entries: checker.lastApplied,
      answered,
      unknown,
      ends,
      snapshots: network.snapshotsSent,
      changes,
    };
    return { seed: this.#opts.seed, violation: checker.violation, figures };
  }
}

/** Fewer objects mean more conflicts between clients. */
function someOf<T>(all: readonly T[], random: Random): readonly T[] {
  const some = all.filter(() => random.next() < 0.5);
  return some.length > 0 ? some : all;
}

function limitsOf(random: Random) {
  return {
    snapshotEveryEntries: 10 + randomInt(random, 60),
    logEntriesForSlowFollowers: randomInt(random, 20),
    segmentBytes: (randomInt(random, 2) === 0 ? 32 : 64) * 1024,
    requestTimeoutMs: 3000,
    logMemoryBytes: 2 ** (8 + randomInt(random, 10)),
  };
}

/** Returns the network's faults: none in some histories, several in most. */
function networkOf(random: Random) {
  const some = (most: number): number => (random.next() < 0.5 ? 0 : random.next() * most);
  return {
    lossChance: some(0.15),
    doubleChance: some(0.1),
    lateChance: some(0.1),
    snapshotBreakChance: some(0.3),
    delayMsMax: 1.5 + some(20),
  };
}
