import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { refused } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { certificatesIn, issuedAtMs } from '#proto/rpc/certificates.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeRole } from '#proto/types/states.ts';
import type { NodeIdentity, Validity } from './identity.ts';

export interface RenewalModules {
  readonly identity: Pick<NodeIdentity, 'adopt' | 'peer' | 'tls' | 'validity'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Asks any manager for a new certificate, authenticating with the current one. */
  readonly issue: (signal: AbortSignal) => Promise<TlsIdentity>;
}

/** The certificate that managers want this node to have. */
export interface WantedCertificate {
  readonly role: NodeRole;
  /** The managers have recorded a certificate with the other role, which this node may never have received. */
  readonly wasIssuedOtherRole?: boolean;
  /** Digest of the root that should have signed it; undefined for any. */
  readonly issuer?: string;
  /** A certificate of another root is renewed at a random time within this period, so that nodes do not all ask at once. */
  readonly spreadMs?: number;
}

/**
 * As in Docker Swarm, renewal is at a random share of the certificate's lifetime in this range, so that nodes do not all
 * ask at once.
 */
const RENEW_FROM = 0.5;
const RENEW_UNTIL = 0.8;
const RETRY = { firstMs: 5_000, maxMs: 3_600_000 };
/** Backoff between requests while issued certificates have the wrong role or root. */
const UNWANTED_RETRY = { firstMs: 100, maxMs: 4_000 };
/** Longer waits are taken in pieces: timers have a limit, and the wall clock may be set in between. */
const WAIT_MS_MAX = 3_600_000;
/** Minimum time between renewals due to age: if this node's clock is far ahead, every new certificate looks old. */
const REST_MS = 600_000;

/** Keeps this node's certificate valid, with the role and root that the managers want. */
export class Renewal implements AsyncDisposable {
  readonly #modules: RenewalModules;
  readonly #stopping = new AbortController();
  readonly #wake = new WakeSignal();
  readonly #running: Promise<void>;
  #requested = false;
  /** The role and root that a manager sent last. */
  #wanted: WantedCertificate | undefined;
  /** Count of consecutive certificates with the wrong role or root, and the monotonic time of the next request. */
  #unwanted = 0;
  #unwantedRetryAtMs = 0;
  /** Monotonic time before which the age of the certificate is no reason to renew it. */
  #restsUntilMs = 0;

  constructor(modules: RenewalModules) {
    this.#modules = modules;
    this.#running = this.#run(this.#stopping.signal);
  }

  /** Renews at once, whatever the certificate's age, role and root. */
  renewNow(): void {
    this.#requested = true;
    this.#wake.up();
  }

  /**
   * Renews until the certificate has this role and root. If `follow` is called again while a certificate is being issued,
   * that certificate is checked against the newer role and root.
   */
  follow(wanted: WantedCertificate): void {
    const { role, issuer, spreadMs = 0 } = wanted;
    const { identity, clock, random } = this.#modules;
    // Only a renewal corrects the role in the store, which placement constraints read.
    if (wanted.wasIssuedOtherRole && role === identity.peer().role) this.renewNow();
    if (role === this.#wanted?.role && issuer === this.#wanted.issuer) return;
    const isUrgent = spreadMs === 0 || role !== identity.peer().role;
    this.#wanted = wanted;
    this.#unwanted = 0;
    this.#unwantedRetryAtMs = clock.monotonicMs() + (isUrgent ? 0 : random.next() * spreadMs);
    this.#wake.up();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    await this.#running;
  }

  async #run(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      try {
        await this.#due(signal);
        await this.#renewUntilDone(signal);
      } catch (error) {
        if (!signal.aborted) this.#modules.log.error('certificate renewal stopped', { err: error });
        return;
      }
    }
  }

  /** Waits until the certificate is old enough, has the wrong role or root, or `renewNow` was called. */
  async #due(signal: AbortSignal): Promise<void> {
    const { identity, clock, random } = this.#modules;
    const validity = identity.validity();
    const [fromMs, { untilMs }] = [issuedAtMs(validity), validity];
    const share = RENEW_FROM + (RENEW_UNTIL - RENEW_FROM) * random.next();
    const dueMs = fromMs + (untilMs - fromMs) * share;
    for (let leftMs = this.#leftMs(dueMs); leftMs > 0; leftMs = this.#leftMs(dueMs)) {
      await this.#wake.within(Math.min(leftMs, WAIT_MS_MAX), clock, signal);
    }
    signal.throwIfAborted();
  }

  #leftMs(dueMs: number): number {
    const { clock } = this.#modules;
    if (this.#requested) return 0;
    const leftMs = Math.max(dueMs - clock.wallMs(), this.#restsUntilMs - clock.monotonicMs());
    return this.#isWanted() ? leftMs : Math.min(leftMs, this.#unwantedRetryAtMs - clock.monotonicMs());
  }

  #isWanted(): boolean {
    const { identity } = this.#modules;
    if (this.#wanted === undefined) return true;
    const { role, issuer } = this.#wanted;
    return role === identity.peer().role && (issuer === undefined || issuer === identity.tls().issuer);
  }

  async #renewUntilDone(signal: AbortSignal): Promise<void> {
    const { clock, random, log } = this.#modules;
    for (let attempt = 0; ; attempt++) {
      this.#requested = false;
      try {
        await this.#renew(signal);
        return;
      } catch (error) {
        signal.throwIfAborted();
        log.warn('the certificate could not be renewed', { err: error, attempt });
        const retry = this.#isWanted() ? RETRY : UNWANTED_RETRY;
        await this.#wake.within(backoffMs(retry, attempt, random), clock, signal);
      }
    }
  }

  async #renew(signal: AbortSignal): Promise<void> {
    const { identity, log, clock, random, issue } = this.#modules;
    const issued = await issue(signal);
    refuseExpired(issued, identity.validity(), clock.wallMs());
    await identity.adopt(issued);
    this.#restsUntilMs = clock.monotonicMs() + REST_MS;
    log.info('the certificate was renewed', { role: identity.peer().role });
    if (this.#isWanted()) return;
    this.#unwantedRetryAtMs = clock.monotonicMs() + backoffMs(UNWANTED_RETRY, this.#unwanted, random);
    this.#unwanted += 1;
  }
}

/** Throws if the new certificate has already expired while the current one is still valid. */
function refuseExpired({ certificate }: TlsIdentity, present: Validity, nowMs: number): void {
  const until = certificatesIn(certificate)[0]?.validToDate;
  if (until === undefined || until.getTime() > nowMs || present.untilMs <= nowMs) return;
  throw refused(
    `the new certificate has ended at ${until.toISOString()}: the clock of the leader is behind that of this node`,
  );
}
