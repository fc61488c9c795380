/** Base class of this package's errors. `code` identifies them without `instanceof`. */
export class RaftError extends Error {
  readonly code: string;

  constructor(code: string, message: string) {
    super(message);
    this.name = new.target.name;
    this.code = code;
  }
}

/** The requested entry was compacted; only a snapshot contains its effect. */
export class CompactedError extends RaftError {
  constructor(index: number, firstIndex: number) {
    super('COMPACTED', `entry ${index} is compacted: the log starts at ${firstIndex}`);
  }
}

/** The requested entry does not exist yet. */
export class UnavailableError extends RaftError {
  constructor(index: number, lastIndex: number) {
    super('UNAVAILABLE', `entry ${index} is not in the log: it ends at ${lastIndex}`);
  }
}

/** The snapshot is older than the existing one. */
export class SnapshotOutOfDateError extends RaftError {
  constructor(index: number, latestIndex: number) {
    super('SNAPSHOT_OUT_OF_DATE', `snapshot ${index} is older than snapshot ${latestIndex}`);
  }
}

/** A snapshot is still being created. The leader retries when the member that needs the snapshot next responds. */
export class SnapshotTemporarilyUnavailableError extends RaftError {
  constructor() {
    super('SNAPSHOT_UNAVAILABLE', 'the snapshot is not ready yet');
  }
}

/** The proposal was not accepted and will not be committed: propose it again, here or on another member. */
export class ProposalDroppedError extends RaftError {
  constructor() {
    super('PROPOSAL_DROPPED', 'raft proposal dropped');
  }
}

/** The read was not accepted and will not be answered: request it again. */
export class ReadDroppedError extends RaftError {
  constructor() {
    super('READ_DROPPED', 'raft read dropped');
  }
}

/** The current configuration does not allow the membership change, or it can't be decoded. */
export class ConfChangeError extends RaftError {
  constructor(message: string) {
    super('CONF_CHANGE', message);
  }
}

/** The configuration of a member is invalid. */
export class ConfigError extends RaftError {
  constructor(message: string) {
    super('CONFIG', message);
  }
}

/**
 * An invariant of Raft or of this package's contract is violated. Stop the member, so that the damage does not spread.
 */
export class InvariantError extends RaftError {
  constructor(message: string) {
    super('INVARIANT', message);
  }
}

/** Throws InvariantError unless `condition` holds. */
export function assert(condition: unknown, message: string): asserts condition {
  if (!condition) throw new InvariantError(message);
}
