import { type TraceEvent, type TraceKind, type TraceLevel, traceLevel } from 'raft-ts';

/** Trace events that keep their `info` level. All other `info` events of raft-ts are logged at `debug`. */
const INFO_EVENTS: ReadonlySet<TraceKind> = new Set([
  'election-started',
  'role-changed',
  'leader-gone',
  'conf-switched',
  'snapshot-restored',
  'transfer-started',
  'transfer-aborted',
]);
/** Least time between two logged elections. Without a quorum there are several failed elections per second. */
const ELECTIONS_EVERY_MS = 60_000;

/** How to log one trace event. */
export interface LogDecision {
  readonly level: TraceLevel;
  /** Elections since the last logged one, this one included. Absent if it is the only one. */
  readonly elections?: number;
}

/**
 * Chooses the log level of raft-ts trace events. Of repeated elections without a winner, only the first in each minute
 * is logged at `info`.
 */
export class RaftLogLevels {
  #elections = 0;
  #loggedAtMs = Number.NEGATIVE_INFINITY;
  /** The current election is logged at `debug`, and so are the role changes it causes. */
  #isQuiet = false;
  /** Before that, changes of the members are those of the stored log. */
  #hasKnownLeader = false;

  /** A leader is known: the next election is logged at `info` again. */
  leaderKnown(): void {
    this.#elections = 0;
    this.#loggedAtMs = Number.NEGATIVE_INFINITY;
    this.#isQuiet = false;
    this.#hasKnownLeader = true;
  }

  decide(event: TraceEvent, nowMs: number): LogDecision {
    if (event.kind === 'election-started') return this.#election(nowMs);
    if (event.kind === 'conf-switched' && !this.#hasKnownLeader) return { level: 'debug' };
    const level = traceLevel(event.kind);
    const isLogged = level !== 'info' || INFO_EVENTS.has(event.kind);
    const isRepeated = this.#isQuiet && event.kind === 'role-changed' && event.role !== 'leader';
    return { level: isLogged && !isRepeated ? level : 'debug' };
  }

  #election(nowMs: number): LogDecision {
    this.#elections += 1;
    this.#isQuiet = nowMs - this.#loggedAtMs < ELECTIONS_EVERY_MS;
    if (this.#isQuiet) return { level: 'debug' };
    const elections = this.#elections;
    this.#elections = 0;
    this.#loggedAtMs = nowMs;
    return { level: 'info', ...(elections > 1 && { elections }) };
  }
}
