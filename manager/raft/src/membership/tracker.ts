import type { ConfState, PeerId } from '../types.ts';
import { membersOf, NO_MEMBERS } from './conf-change.ts';
import { Inflights } from './inflights.ts';
import { Progress } from './progress.ts';
import { quorumReached, quorumVote, type VoteResult } from './quorum.ts';

/** See Config. */
export interface TrackerOpts {
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
}

/** State of an election. */
export interface ElectionTally {
  readonly granted: number;
  readonly rejected: number;
  readonly result: VoteResult;
}

/** The configuration of the group, the progress of each member and the votes of the current election. */
export class Tracker {
  readonly #opts: TrackerOpts;
  #conf: ConfState = NO_MEMBERS;
  #progress: readonly Progress[] = [];
  #byId = new Map<PeerId, Progress>();
  #votes = new Map<PeerId, boolean>();

  constructor(opts: TrackerOpts) {
    this.#opts = opts;
  }

  get conf(): ConfState {
    return this.#conf;
  }

  /** One for each of membersOf(conf), sorted by id. */
  get progress(): readonly Progress[] {
    return this.#progress;
  }

  get(id: PeerId): Progress | undefined {
    return this.#byId.get(id);
  }

  /** Members that stay keep their progress; new ones are first probed at `lastIndex`. */
  setConf(conf: ConfState, lastIndex: number): void {
    this.#conf = conf;
    this.#progress = membersOf(conf).map((id) => this.#byId.get(id) ?? this.#newProgress(id, lastIndex));
    this.#byId = new Map(this.#progress.map((progress) => [progress.id, progress]));
    for (const progress of this.#progress) progress.isLearner = conf.learners.includes(progress.id);
  }

  #newProgress(id: PeerId, lastIndex: number): Progress {
    const inflights = new Inflights(this.#opts.inflightMessagesMax, this.#opts.inflightBytesMax);
    return new Progress(id, Math.max(lastIndex, 1), inflights);
  }

  /** Highest index that a quorum has. It may be committed if its entry is of the current term. */
  committed(): number {
    return quorumReached(this.#conf, (id) => this.#byId.get(id)?.match ?? 0);
  }

  /** Returns the highest value of `of`, such as an acknowledged heartbeat number or tick, that a quorum has reached. */
  reached(of: (progress: Progress) => number): number {
    return quorumReached(this.#conf, (id) => of(this.#byId.get(id) as Progress));
  }

  /** Whether a quorum has answered since the last check. */
  quorumActive(): boolean {
    return quorumVote(this.#conf, (id) => this.#byId.get(id)?.recentActive ?? false) === 'won';
  }

  resetVotes(): void {
    this.#votes = new Map();
  }

  /** Only a member's first vote counts. */
  recordVote(id: PeerId, granted: boolean): void {
    if (!this.#votes.has(id)) this.#votes.set(id, granted);
  }

  hasVoted(id: PeerId): boolean {
    return this.#votes.has(id);
  }

  tally(): ElectionTally {
    let granted = 0;
    let rejected = 0;
    for (const [id, vote] of this.#votes) {
      if (this.#byId.get(id)?.isLearner !== false) continue;
      if (vote) granted += 1;
      else rejected += 1;
    }
    return { granted, rejected, result: quorumVote(this.#conf, (id) => this.#votes.get(id)) };
  }
}
