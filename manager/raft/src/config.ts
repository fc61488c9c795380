import { ConfigError } from './errors.ts';
import type { Tracer } from './trace.ts';
import { LOCAL_APPLY, type PeerId, type Storage } from './types.ts';

/**
 * `safe`: the leader confirms each read with a quorum. `lease`: if a quorum answered a heartbeat recently, reads are
 * answered at once, otherwise as with `safe`.
 */
export type ReadMode = 'safe' | 'lease';

/** The configuration of one member. */
export interface Config {
  /** Id of this member. Never 0, and never reused for another member of the group. */
  readonly id: PeerId;

  /**
   * A follower campaigns after a random timeout of one to two times this many ticks without a message from a leader. Also
   * the interval of the quorum check (checkQuorum), the time for which followers ignore other candidates, and the time limit
   * of a leadership transfer. Choose about ten times heartbeatTicks, and longer than any pause that should not cause an
   * election.
   */
  readonly electionTicks: number;

  /** Ticks between two heartbeats of a leader. Less than electionTicks. */
  readonly heartbeatTicks: number;

  /**
   * The durable part of the log. All that it returns must be on disk, or a restart may lose acknowledged entries or votes.
   */
  readonly storage: Storage;

  /**
   * After a restart, index of the last entry that the caller has applied; entries up to it are not returned again. Must
   * not be lower than the snapshot from which initialState() takes the members, or membership changes would be applied
   * twice. Default: the index before the first entry in storage.
   */
  readonly applied?: number;

  /**
   * Returns storage writes as messages to LOCAL_APPEND and LOCAL_APPLY, which the caller answers when done. Writing,
   * applying and sending then overlap, and a leader sends entries while it writes them (thesis, section 10.2.1). If
   * false, each Ready must be carried out and advance() called before the next one. Default: false.
   */
  readonly asyncStorageWrites?: boolean;

  /**
   * Limit on the entries in one message to a peer, as counted by entryBytes. A single larger entry is still sent. Small
   * values make lost messages cheaper, large ones reduce their number. 0: one entry per message.
   */
  readonly messageBytesMax: number;

  /**
   * Limit on the bytes of committed entries that ready() returned and the caller has not yet reported as applied; this also
   * limits one Ready. Bounds memory if the application applies slowly. Default: messageBytesMax.
   */
  readonly committedBytesMax?: number;

  /**
   * Limit on the data of the leader's proposals that are not yet applied. Proposals above it are dropped, which bounds
   * memory while there is no quorum. A single larger proposal is accepted if none waits. Default: 64 times
   * messageBytesMax, at least 64 MiB.
   */
  readonly uncommittedBytesMax?: number;

  /**
   * Limit on messages with entries sent to one peer and not yet answered. Must cover the round-trip time, or throughput
   * drops; it bounds what the connection to a slow peer holds.
   */
  readonly inflightMessagesMax: number;

  /** Limit on the data of these messages. 0: no limit. Default: 0. */
  readonly inflightBytesMax?: number;

  /**
   * A leader steps down if it has not heard from a quorum for electionTicks, and members ignore candidates while they
   * hear from a leader. Without it an isolated leader does not notice its isolation, and a member that returns from
   * isolation replaces a working leader. Default: false.
   */
  readonly checkQuorum?: boolean;

  /**
   * Before a campaign a member asks whether it could win, and only then increases the term (thesis, section 9.6). A
   * member that returns from isolation then causes no election. Default: false.
   */
  readonly preVote?: boolean;

  /**
   * If two members run a pre-vote at the same time, only the member with the newer log continues; with equal logs, the lower
   * id. Otherwise both may win their pre-votes and then split the real vote, which is frequent if a round trip is not much
   * shorter than electionTicks. Default: false.
   */
  readonly preVoteTieBreak?: boolean;

  /**
   * How reads are confirmed. `lease` requires checkQuorum and members whose ticks run at about the same rate: see
   * leaseMarginTicks and the README. Default: `safe`.
   */
  readonly reads?: ReadMode;

  /**
   * With `lease`: how many ticks two members' clocks may drift apart during electionTicks. The lease is shortened by this
   * amount. Default: 1.
   */
  readonly leaseMarginTicks?: number;

  /** Limit on reads that wait for a quorum on the leader. Further reads are dropped. Default: 65,536. */
  readonly pendingReadsMax?: number;

  /**
   * A follower drops proposals instead of forwarding them to the leader, for callers that find the leader themselves.
   * Default: false.
   */
  readonly disableProposalForwarding?: boolean;

  /**
   * The leader appends every membership change without checking it against the applied configuration. Only for callers
   * that ensure that changes follow one another: applying an invalid one throws. Default: false.
   */
  readonly disableConfChangeValidation?: boolean;

  /**
   * A leader that is removed or becomes a learner steps down when it applies that change. Otherwise it keeps leading
   * without a vote until the caller transfers leadership; if removed, it takes no proposals. Default: false.
   */
  readonly stepDownOnRemoval?: boolean;

  /** Returns a number in [0, 1). Randomizes election timeouts, so that members rarely campaign at the same time. */
  readonly random: () => number;

  /** Called synchronously for each trace event. Default: none. */
  readonly trace?: Tracer;
}

/** A Config with all defaults filled in. */
export type Settings = Required<Omit<Config, 'storage' | 'trace' | 'applied'>> & {
  readonly trace: Tracer | undefined;
};

const UNCOMMITTED_BYTES_DEFAULT = 64 * 1024 * 1024;

/** Fills in the defaults. Throws ConfigError if a value is invalid or contradicts another. */
export function validate(config: Config): Settings {
  const settings: Settings = {
    id: config.id,
    electionTicks: config.electionTicks,
    heartbeatTicks: config.heartbeatTicks,
    asyncStorageWrites: config.asyncStorageWrites ?? false,
    messageBytesMax: config.messageBytesMax,
    committedBytesMax: config.committedBytesMax ?? Math.max(config.messageBytesMax, 1),
    uncommittedBytesMax:
      config.uncommittedBytesMax ?? Math.max(UNCOMMITTED_BYTES_DEFAULT, config.messageBytesMax * 64),
    inflightMessagesMax: config.inflightMessagesMax,
    inflightBytesMax: config.inflightBytesMax ?? 0,
    checkQuorum: config.checkQuorum ?? false,
    preVote: config.preVote ?? false,
    preVoteTieBreak: config.preVoteTieBreak ?? false,
    reads: config.reads ?? 'safe',
    leaseMarginTicks: config.leaseMarginTicks ?? 1,
    pendingReadsMax: config.pendingReadsMax ?? 65_536,
    disableProposalForwarding: config.disableProposalForwarding ?? false,
    disableConfChangeValidation: config.disableConfChangeValidation ?? false,
    stepDownOnRemoval: config.stepDownOnRemoval ?? false,
    random: config.random,
    trace: config.trace,
  };
  checkIdentity(settings);
  checkTimes(settings);
  checkLimits(settings);
  return settings;
}

function checkIdentity({ id }: Settings): void {
  const fits = Number.isSafeInteger(id) && id > 0 && id < LOCAL_APPLY;
  require(fits, `id is ${id}: it must be a whole number above 0`);
}

function checkTimes(settings: Settings): void {
  const { electionTicks, heartbeatTicks, leaseMarginTicks } = settings;
  require(heartbeatTicks > 0, `heartbeatTicks is ${heartbeatTicks}: it must be above 0`);
  require(electionTicks >
    heartbeatTicks, `electionTicks is ${electionTicks}: it must be above heartbeatTicks, ${heartbeatTicks}`);
  if (settings.reads !== 'lease') return;
  require(settings.checkQuorum, 'reads is lease: this needs checkQuorum, so that followers keep to the lease');
  require(leaseMarginTicks >= 0 &&
    leaseMarginTicks <
      electionTicks -
        1, `leaseMarginTicks is ${leaseMarginTicks}: it must leave something of electionTicks, ${electionTicks}`);
}

function checkLimits(settings: Settings): void {
  const { messageBytesMax, inflightMessagesMax, inflightBytesMax } = settings;
  require(messageBytesMax >= 0, `messageBytesMax is ${messageBytesMax}: it must not be negative`);
  require(inflightMessagesMax > 0, `inflightMessagesMax is ${inflightMessagesMax}: it must be above 0`);
  require(inflightBytesMax === 0 ||
    inflightBytesMax >=
      messageBytesMax, `inflightBytesMax is ${inflightBytesMax}: it must hold a message, ${messageBytesMax}, or be 0`);
  for (const limit of ['committedBytesMax', 'uncommittedBytesMax', 'pendingReadsMax'] as const)
    require(settings[limit] > 0, `${limit} is ${settings[limit]}: it must be above 0`);
}

function require(holds: boolean, message: string): void {
  if (!holds) throw new ConfigError(message);
}
