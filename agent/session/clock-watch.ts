import { type Clock, monotonicOriginMs } from '#proto/base/clock.ts';
import type { ConditionReporter } from '#proto/base/conditions.ts';
import { issuedAtMs } from '#proto/rpc/certificates.ts';
import { ConditionKind } from '#proto/types/conditions.ts';
import { CLOCK_REMEDY, OFFSET_MS_MAX, offsetFrom, offsetText } from './clock-offset.ts';
import type { NodeIdentity } from './identity.ts';

export interface ClockWatchModules {
  readonly identity: Pick<NodeIdentity, 'validity'>;
  /** Returns the addresses of the managers on other nodes, those with an open connection at the front. */
  readonly otherManagers: () => readonly string[];
  /** Asks a manager for its time. */
  readonly askTime: (addr: string, signal: AbortSignal) => Promise<{ readonly nowMs: number }>;
  /** Whether the last attempt to begin a session failed because of a certificate. */
  readonly isCertificateRefused: () => boolean;
  /** Returns the earliest time at which any trusted root certificate is valid. */
  readonly rootValidFromMs: () => number;
  /** Whether most other nodes have the condition ClockOff; only a manager knows. */
  readonly areOthersOff: () => boolean;
  readonly renewNow: () => void;
  readonly conditions: ConditionReporter;
  readonly clock: Clock;
}

/** Interval of the checks for a jump of this node's clock and for a refused certificate. */
const TICK_MS = 3_000;
const ASK_EVERY_MS = 60_000;
/** The interval while the clock is off or no manager answers. */
const ASK_AGAIN_MS = 8_000;
/** Minimum time between renewals: if the leader's clock is wrong, each new certificate is misdated again. */
const RENEW_EVERY_MS = 300_000;
/** A certificate whose issue time is at most this far in the future is not renewed. */
const DATED_AHEAD_MS_MAX = 30 * 60_000;

/**
 * Compares this node's clock with the managers' clocks, and sets the condition ClockOff if it differs from most of them.
 * While this node's clock is right, renews a certificate that was dated by a wrong clock.
 */
export class ClockWatch implements AsyncDisposable {
  readonly #modules: ClockWatchModules;
  readonly #stopping = new AbortController();
  readonly #running: Promise<void>;
  /** Monotonic. */
  #askAtMs = 0;
  #renewAtMs = 0;

  constructor(modules: ClockWatchModules) {
    this.#modules = modules;
    this.#running = this.#run(this.#stopping.signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    await this.#running;
    this.#modules.conditions.clear(ConditionKind.ClockOff);
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { clock, isCertificateRefused } = this.#modules;
    for (let originMs = monotonicOriginMs(clock); !signal.aborted;) {
      if (Math.abs(monotonicOriginMs(clock) - originMs) > OFFSET_MS_MAX)
        [this.#askAtMs, this.#renewAtMs] = [0, 0];
      originMs = monotonicOriginMs(clock);
      if (clock.monotonicMs() >= this.#askAtMs || isCertificateRefused()) await this.#check(signal);
      await clock.sleep(TICK_MS, signal).catch(() => undefined);
    }
  }

  async #check(signal: AbortSignal): Promise<void> {
    const { clock, conditions, identity, otherManagers, areOthersOff, rootValidFromMs } = this.#modules;
    const addrs = otherManagers();
    const offsets = await this.#offsets(addrs, signal);
    if (signal.aborted) return;
    const isAlone = addrs.length === 0;
    const difference = isAlone
      ? aloneProblem(areOthersOff())
      : clockProblem(offsets, identity.validity().fromMs - clock.wallMs());
    const problem = difference ?? rootProblem(rootValidFromMs(), clock.wallMs());
    this.#askAtMs = clock.monotonicMs() + ASK_AGAIN_MS;
    if (problem !== undefined) return conditions.set(ConditionKind.ClockOff, problem);
    conditions.clear(ConditionKind.ClockOff);
    if (offsets.length > 0) this.#askAtMs = clock.monotonicMs() + ASK_EVERY_MS;
    if (offsets.length > 0 || isAlone) this.#maybeRenew();
  }

  /** Returns the offsets to the managers that answer. Asks two first, and the rest unless both confirm this node's time. */
  async #offsets(addrs: readonly string[], signal: AbortSignal): Promise<number[]> {
    const { askTime, clock } = this.#modules;
    const ask = (addr: string): Promise<number | undefined> =>
      askTime(addr, signal).then(
        (reply) => offsetFrom(reply, clock),
        () => undefined,
      );
    const offsets = await Promise.all(addrs.slice(0, 2).map(ask));
    if (!offsets.every(agrees)) offsets.push(...(await Promise.all(addrs.slice(2).map(ask))));
    return offsets.filter((ms) => ms !== undefined);
  }

  #maybeRenew(): void {
    const { clock, identity, renewNow } = this.#modules;
    const validity = identity.validity();
    const nowMs = clock.wallMs();
    const isMisdated = issuedAtMs(validity) > nowMs + DATED_AHEAD_MS_MAX || validity.untilMs < nowMs;
    if (!isMisdated || clock.monotonicMs() < this.#renewAtMs) return;
    this.#renewAtMs = clock.monotonicMs() + RENEW_EVERY_MS;
    renewNow();
  }
}

/** Returns a message if the root certificate is not valid yet. Releases before 0.4.0 backdated it by only an hour. */
function rootProblem(validFromMs: number, nowMs: number): string | undefined {
  if (validFromMs <= nowMs) return undefined;
  return (
    `the root certificate of the swarm is only valid from ${new Date(validFromMs).toISOString()}; set the clock of this node, ` +
    'or if that is right, run "docker swarm ca --rotate" on a manager'
  );
}

/** For the only manager, which has no other manager to ask: returns a message if most other nodes report ClockOff. */
function aloneProblem(areOthersOff: boolean): string | undefined {
  return areOthersOff
    ? `the clock of this manager differs from those of most other nodes; ${CLOCK_REMEDY}`
    : undefined;
}

function agrees(aheadMs: number | undefined): boolean {
  return aheadMs !== undefined && Math.abs(aheadMs) <= OFFSET_MS_MAX;
}

/**
 * Returns the message of ClockOff; undefined if the clock seems right. If no manager has sent its time, the only evidence
 * is `validInMs`, the time until this node's certificate becomes valid.
 */
function clockProblem(offsets: readonly number[], validInMs: number): string | undefined {
  const differing = offsets.filter((ms) => !agrees(ms));
  if (offsets.length > 0 && differing.length <= offsets.length / 2) return undefined;
  const [nearestMs] = differing.toSorted((a, b) => Math.abs(a) - Math.abs(b));
  if (nearestMs !== undefined) return `${offsetText(nearestMs, 'the managers')}; ${CLOCK_REMEDY}`;
  if (validInMs <= 0) return undefined;
  return `the certificate of this node is not valid yet: its clock is behind that of the manager that issued it; ${CLOCK_REMEDY}`;
}
