import type { IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import {
  callerOf,
  credentialOf,
  type Proof,
  proofOfCode,
  proofOfSession,
} from '#manager/access/login/callers.ts';
import { type FreshViewModules, freshView } from '#manager/api/handlers.ts';
import { SharedBarrier } from '#manager/dispatcher/shared-barrier.ts';
import type { Store } from '#manager/store/view.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { anonymousAt } from '#proto/http/access.ts';
import { clientAddressOf } from '#proto/http/client-address.ts';
import type { CallerOf } from '#proto/http/server.ts';
import { sessionIn } from '#proto/http/session.ts';
import { keyDigest } from '#proto/rpc/certificates.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { includesRights } from '#proto/types/access/rights.ts';

export interface GateModules {
  readonly manager: FreshViewModules & { readonly store: Pick<Store, 'subscribe'> };
  readonly clock: Clock;
  readonly log: Pick<Log, 'warn'>;
}

interface OpenRequest {
  readonly message: IncomingMessage;
  readonly proof: Proof;
  readonly caller: Caller;
}

/** Interval at which open requests are checked for the end of their credential, and this manager for a leader. */
const CHECK_EVERY_MS = 500;
/** A manager without contact to a leader may miss a revocation. Open requests outlast an election, but no more. */
const UNCONFIRMED_MS_MAX = 5_000;
/** These tables change all the time, and no right depends on them. */
const BUSY_TABLES: readonly string[] = ['task', 'service', 'revision', 'node'];
/** These short requests may revoke their own credential, and must still be answered. */
const OWN_CHANGE = /^(\/v[\d.]+)?\/shoal\/access\//;
/** The feed keeps the rights of its start, so its client must connect again to see a new project. */
const LIVE_FEED = /^(\/v[\d.]+)?\/shoal\/watch\b/;

/** Determines the caller of each request to the HTTPS port, and ends the request when the caller loses a right. */
export class Gate implements Disposable {
  readonly #modules: GateModules;
  readonly #open = new Set<OpenRequest>();
  readonly #proofs = new WeakMap<Socket, Proof>();
  readonly #barriers: Coalescer<unknown>;
  readonly #stopping = new AbortController();
  readonly #unsubscribe: () => void;
  #isWatching = false;

  constructor(modules: GateModules) {
    const { manager, clock } = modules;
    this.#modules = modules;
    this.#barriers = new Coalescer(() => freshView(manager, clock, this.#stopping.signal));
    this.#unsubscribe = manager.store.subscribe(({ events }) => {
      if (this.#open.size > 0 && events.some(({ table }) => !BUSY_TABLES.includes(table))) this.#endRevoked();
    });
  }

  /** Returns the function for the server. `onValid` is called with the connection of each valid credential. */
  callerOf(onValid: (socket: Socket) => void): CallerOf {
    return async (message, signal) => {
      const address = clientAddressOf(message.socket);
      const proof = this.#proofOf(message);
      await this.#confirm();
      const caller = proof && this.#callerNow(proof, address);
      if (proof === undefined || caller === undefined) return anonymousAt(address);
      onValid(message.socket);
      if (!signal.aborted) this.#track({ message, proof, caller }, signal);
      return caller;
    };
  }

  [Symbol.dispose](): void {
    this.#unsubscribe();
    this.#stopping.abort(new Error('the port is closed'));
  }

  /** Waits until this manager knows every acknowledged revocation. The refusal names no manager: the caller is unknown yet. */
  async #confirm(): Promise<void> {
    await this.#barriers.run().catch((cause: unknown) => {
      const message =
        'this manager cannot check credentials, because it has no contact to a leader or cannot follow it: try again, or use another manager. An administrator can use the Unix socket';
      throw new ShoalError('UNAVAILABLE', message, { cause });
    });
  }

  #callerNow(proof: Proof, address: string): Caller | undefined {
    const view = this.#modules.manager.store.view();
    const credential = credentialOf(view, proof, this.#modules.clock.wallMs());
    return credential && callerOf(view, credential, address);
  }

  /** The only place that knows how credentials are presented. Tokens of other daemons may arrive beside a certificate. */
  #proofOf({ headers, socket, url = '' }: IncomingMessage): Proof | undefined {
    const bearer = /^Bearer +(shoal_.*)$/i.exec(headers.authorization ?? '')?.[1];
    if (bearer !== undefined) return proofOfCode('token', bearer);
    const session = sessionIn(headers, url);
    if (session !== undefined) return proofOfSession(session.cookie, session.key);
    const proof = this.#proofs.get(socket) ?? proofOfCertificate(socket as TLSSocket);
    if (proof !== undefined) this.#proofs.set(socket, proof);
    return proof;
  }

  #track(request: OpenRequest, ended: AbortSignal): void {
    this.#open.add(request);
    ended.addEventListener('abort', () => this.#open.delete(request), { once: true });
    if (!this.#isWatching) this.#watch().catch(() => undefined);
  }

  /**
   * Runs while requests are open. Rejects when the gate is disposed of. It counts checks instead of reading the clock: while
   * this process stalls, it serves no request and cannot hear the leader's response.
   */
  async #watch(): Promise<void> {
    const { manager, clock } = this.#modules;
    const barrier = new SharedBarrier(manager.store, clock);
    let confirmedCheck = 0;
    this.#isWatching = true;
    for (let check = 1; this.#open.size > 0; check++) {
      await clock.sleep(CHECK_EVERY_MS, this.#stopping.signal);
      this.#endRevoked();
      if ((check - confirmedCheck) * CHECK_EVERY_MS >= UNCONFIRMED_MS_MAX) this.#endUnconfirmed();
      void barrier.pass(UNCONFIRMED_MS_MAX).then((isConfirmed) => {
        if (isConfirmed) confirmedCheck = check;
      });
    }
    this.#isWatching = false;
  }

  #endUnconfirmed(): void {
    this.#modules.log.warn('ending the open requests of users: no leader confirms their credentials', {
      requests: this.#open.size,
      limitMs: UNCONFIRMED_MS_MAX,
    });
    this.#end(() => true);
  }

  #endRevoked(): void {
    this.#end(({ proof, caller, message }) => {
      // A connection that was taken over without an upgrade does not report its end.
      if (message.socket.destroyed) return true;
      const now = this.#callerNow(proof, caller.address);
      if (now === undefined || !includesRights(now.rights, caller.rights)) return true;
      return LIVE_FEED.test(message.url ?? '') && !includesRights(caller.rights, now.rights);
    });
  }

  #end(holds: (request: OpenRequest) => boolean): void {
    for (const request of this.#open) {
      if (!holds(request)) continue;
      const { socket, url = '', complete } = request.message;
      this.#open.delete(request);
      if (!(complete && OWN_CHANGE.test(url))) socket.destroy();
    }
  }
}

function proofOfCertificate(socket: TLSSocket): Proof | undefined {
  const certificate = socket.authorized ? socket.getPeerX509Certificate() : undefined;
  if (certificate === undefined) return undefined;
  const id = certificate.subject.replace(/^CN=/, '');
  return { kind: 'certificate', id, digest: keyDigest(certificate.publicKey) };
}
