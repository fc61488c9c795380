import { X509Certificate } from 'node:crypto';
import type { WhoamiView } from '#proto/api/access.ts';
import { ApiError, callApi } from '#proto/api/client.ts';
import { systemClock } from '#proto/base/clock.ts';
import { DAY_MS } from '#proto/base/duration.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { shellQuoted } from '#proto/base/shell.ts';
import { currentLogin, dockerContext, rememberedLogin, storedLogins } from '../current-login.ts';
import { type Endpoint, endpointOf, type LoginMetadata, readLogin } from '../endpoint.ts';
import { EngineClient, isConnectFailure, type KeptLogin } from '../engine-client.ts';
import { minuteOf } from '../output.ts';
import { isAtTerminal } from '../terminal.ts';
import { contextNameOf, rememberLogin, updateLogin } from './docker-context.ts';
import { verificationFailure } from './first-contact.ts';
import { findManager } from './other-managers.ts';

/* Checks a login before the first request of a command: finds a manager, learns of the others, and renews it. */

/** Early, because docker uses the same certificate and cannot renew it. */
const RENEW_BEFORE_MS = 20 * DAY_MS;
const LEARN_MS_MAX = 3_000;

const logins = new Map<string, KeptLogin>();

export function keptLogin(context: string): KeptLogin {
  return logins.getOrInsertComputed(context, () => new CheckedLogin(context));
}

/** Whether to renew a login that is still valid. Where SSH is blocked, only one command a day waits for it. */
export function isRenewalDue(
  { ShoalSsh, ShoalRenewalMs = 0 }: LoginMetadata,
  endMs: number,
  nowMs: number,
): boolean {
  return (
    ShoalSsh !== undefined && endMs - nowMs < RENEW_BEFORE_MS && Math.abs(nowMs - ShoalRenewalMs) > DAY_MS
  );
}

/** Returns where to log in again. If another manager than the login's first responds, that first one may be lost. */
export function sshAddressFor(known: readonly string[], responding: string, first: string): string {
  const host = responding.replace(/:\d+$/, '');
  const urls = known.flatMap((address) => URL.parse(address.replace(/^(ssh:\/\/)?/, 'ssh://')) ?? []);
  const url = responding === first ? urls[0] : urls.find(({ hostname }) => hostname === host);
  return url?.href ?? `ssh://${urls[0]?.username || 'root'}@${host}`;
}

class CheckedLogin implements KeptLogin {
  readonly #context: string;
  #endpoint: Endpoint;
  #checked: Promise<void> | undefined;
  #renewed: Promise<void> | undefined;

  constructor(context: string) {
    this.#context = context;
    this.#endpoint = endpointOf(context);
    ifWritable(() => noteUse(context));
  }

  get hasOtherManagers(): boolean {
    return (this.#stored.ShoalManagers?.length ?? 0) > 1;
  }

  async endpoint(signal: AbortSignal | undefined): Promise<Endpoint> {
    this.#checked ??= this.#check(signal).catch((error: unknown) => {
      this.#checked = undefined;
      throw error;
    });
    await this.#checked;
    return this.#endpoint;
  }

  async findManager(): Promise<boolean> {
    const address = this.hasOtherManagers ? await findManager(this.#context) : undefined;
    if (address !== undefined) this.#endpoint = { ...this.#endpoint, host: `tcp://${address}` };
    return address !== undefined;
  }

  async learnManagers(): Promise<void> {
    await this.#ask(AbortSignal.timeout(LEARN_MS_MAX)).catch(() => undefined);
  }

  get #stored(): LoginMetadata {
    return readLogin(this.#context) ?? {};
  }

  get #address(): string {
    return this.#endpoint.host.replace('tcp://', '');
  }

  async #check(signal: AbortSignal | undefined): Promise<void> {
    const isValid = await this.#ask(signal).catch(async (error: unknown) => {
      // The client itself looks for another manager if it gets no connection.
      if (error instanceof ApiError || signal?.aborted || isConnectFailure(error)) throw error;
      if (await this.findManager()) return await this.#ask(signal);
      throw (await this.#strangerError()) ?? error;
    });
    const end = new X509Certificate(this.#endpoint.tls?.cert ?? '').validToDate;
    await (isValid ? this.#maybeRenewEarly(end) : this.#recover(end));
  }

  /** Stores where the managers are. Returns false if the cluster refuses the login. */
  async #ask(signal: AbortSignal | undefined): Promise<boolean> {
    const unchecked: KeptLogin = {
      hasOtherManagers: this.hasOtherManagers,
      endpoint: () => Promise.resolve(this.#endpoint),
      findManager: () => Promise.resolve(false),
    };
    const { host, tls } = this.#endpoint;
    const client = new EngineClient(host, undefined, tls, () => Promise.resolve(unchecked));
    try {
      const reply = await callApi(client, 'GET /shoal/access/whoami', {
        query: { managers: true },
        ...(signal && { signal }),
      });
      this.#update(learnedFrom(reply, this.#stored));
      return true;
    } catch (error) {
      if (error instanceof ApiError && error.status === 401) return false;
      throw error;
    }
  }

  async #maybeRenewEarly(end: Date): Promise<void> {
    const nowMs = systemClock.wallMs();
    if (!isRenewalDue(this.#stored, end.getTime(), nowMs)) return;
    this.#update({ ShoalRenewalMs: nowMs });
    await this.#renew(false).catch((error: unknown) =>
      console.error(
        `Warning: the login ${this.#context} ends at ${minuteOf(end.toISOString())}, and was not renewed: ${messageOf(error)}\nLog in again with ${this.#sshCommand()}.`,
      ),
    );
  }

  /** Leaves it to the command's own request to report the revocation of a login that SSH has not made. */
  async #recover(end: Date): Promise<void> {
    const hasEnded = end.getTime() <= systemClock.wallMs();
    const what = `the login ${this.#context} ${hasEnded ? `expired at ${minuteOf(end.toISOString())}` : 'is refused'}`;
    if (this.#stored.ShoalSsh === undefined) {
      if (!hasEnded) return;
      throw new ApiError(
        401,
        `${what}: log in again with "shoal login ${this.#address}" and your password, token or single sign-on. With SSH to a server, ${this.#sshCommand()} needs none of these`,
      );
    }
    await this.#renew(isAtTerminal()).catch((error: unknown) => {
      throw new ApiError(
        401,
        `${what}, and was not renewed: ${messageOf(error)}\nLog in again with ${this.#sshCommand()}, or name any other node there.`,
      );
    });
    await this.learnManagers();
  }

  /** Tries once for each command, also if that repeats its requests. */
  async #renew(mayAsk: boolean): Promise<void> {
    const { renewBySsh } = await import('./ssh-renewal.ts');
    this.#renewed ??= renewBySsh(this.#context, mayAsk);
    await this.#renewed;
    this.#endpoint = endpointOf(this.#context);
  }

  async #strangerError(): Promise<ShoalError | undefined> {
    const failure = await verificationFailure(this.#address, this.#endpoint.tls?.ca ?? '').catch(
      () => undefined,
    );
    if (failure === undefined) return undefined;
    return new ShoalError(
      'UNAUTHENTICATED',
      `cannot verify that ${this.#address} is the cluster of the login ${this.#context} (${failure}), so nothing was sent to it: check the clock of this machine. If the cluster was set up anew or restored, log in again, as with ${this.#sshCommand()}`,
    );
  }

  /** Returns the command that replaces this login. */
  #sshCommand(): string {
    const { ShoalSsh = [], ShoalUser = 'admin', ShoalManagers = [] } = this.#stored;
    const [first = this.#address] = ShoalManagers;
    const address = sshAddressFor(ShoalSsh, this.#address, first);
    const user = ShoalUser === 'admin' ? '' : ` --user ${ShoalUser}`;
    const isUsual = first === this.#address && contextNameOf(first) === this.#context;
    return `"shoal login ${shellQuoted(address)}${user}${isUsual ? '' : ` --context ${this.#context}`}"`;
  }

  #update(change: LoginMetadata): void {
    ifWritable(() => updateLogin(this.#context, change, process.env));
  }
}

/** The first addresses are those that the user has given, which the cluster may not know. */
function learnedFrom(
  { Credential, Managers, SshAddresses }: WhoamiView,
  stored: LoginMetadata,
): LoginMetadata {
  const { ShoalCredential, ShoalManagers = [], ShoalSsh } = stored;
  if (Credential !== ShoalCredential) return {};
  return {
    ...(Managers && { ShoalManagers: [...new Set([...ShoalManagers.slice(0, 1), ...Managers])] }),
    ...(ShoalSsh && SshAddresses && { ShoalSsh: [...ShoalSsh.slice(0, 1), ...SshAddresses] }),
  };
}

/** Remembers a login that `docker context use` has chosen, and names one that the user may not expect. */
function noteUse(context: string): void {
  const [docker, remembered] = [dockerContext(process.env), rememberedLogin(process.env)];
  if (docker === context) {
    if (remembered?.login !== context) rememberLogin(context, process.env);
  } else if (process.stderr.isTTY && currentLogin() === context && storedLogins().length > 1)
    console.error(`Using the login ${context}.`);
}

function ifWritable(write: () => void): void {
  try {
    write();
  } catch {
    // A login also works from a folder that is mounted read-only.
  }
}
