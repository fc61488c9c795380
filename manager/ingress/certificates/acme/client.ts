import { X509Certificate } from 'node:crypto';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { maybeParseJson, textIn } from '#proto/base/json.ts';
import type { OutgoingError } from '#proto/http/outgoing/send.ts';
import type { AcmeAccount } from '#proto/types/ingress/certificate.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { loadX509 } from '../../../ca/x509.ts';
import { certificatesIn, textOf } from '../../../control/certificates/pem.ts';
import type { Advice } from '../../../orchestrator/certificates/renewal.ts';
import { AcmeError, isRefusal, throwAsGeneral } from './errors.ts';
import type { AcmeJob } from './job.ts';
import * as replies from './replies.ts';

/* The requests of ACME (RFC 8555). The only file that knows the library acme-client, which is loaded on first use. */

const REQUEST_MS_MAX = 30_000;
const REPLY_BYTES_MAX = 256 * 1024;
/** Limits on the search for an order whose address was lost. */
const PAGES_MAX = 100;
const ORDERS_READ_MAX = 50;

export interface AcmeClientOpts {
  readonly directory: string;
  /** The account's key, in PEM. */
  readonly key: string;
  readonly accountUrl: string | undefined;
  /** The only roots that the directory's server may have, in PEM; undefined for the public ones. */
  readonly roots: readonly string[] | undefined;
  readonly externalAccount: ExternalAccount | undefined;
}

type Library = typeof import('acme-client');

/**
 * The layers below the library's `Client`, which sign requests and handle nonces. `Client` itself drops the status, the
 * headers and the type of a problem, by which retries are planned. The library's types do not declare these layers.
 */
interface Layers {
  readonly http: {
    request(url: string, method: string, opts?: object): Promise<replies.Reply>;
    getDirectory(): Promise<unknown>;
    getNonce(): Promise<string>;
  };
  readonly api: {
    createAccount(data: object): Promise<replies.Reply>;
    createOrder(data: object): Promise<replies.Reply>;
    apiRequest(url: string, payload: object | null): Promise<replies.Reply>;
  };
}

/** Every method throws AcmeError, or the signal's reason. No request is repeated, except for a refused nonce. */
export class AcmeClient {
  readonly #opts: AcmeClientOpts;
  readonly #library: Library;
  readonly #layers: Layers;
  readonly #clock: AcmeJob['clock'];
  readonly #job: AcmeJob;
  /** That of the last response (RFC 8555, section 7.2). The library would request one each time, and authorities limit that. */
  #nonce = '';

  static async open(opts: AcmeClientOpts, job: AcmeJob): Promise<AcmeClient> {
    return new AcmeClient(opts, (await import('acme-client')).default, job);
  }

  private constructor(opts: AcmeClientOpts, library: Library, job: AcmeJob) {
    const { directory: directoryUrl, key: accountKey, accountUrl, externalAccount } = opts;
    this.#opts = opts;
    this.#library = library;
    this.#clock = job.clock;
    this.#job = job;
    this.#layers = new library.Client({
      directoryUrl,
      accountKey,
      ...(accountUrl !== undefined && { accountUrl }),
      ...(externalAccount && { externalAccountBinding: externalAccount }),
    }) as unknown as Layers;
    const { http } = this.#layers;
    const requestNonce = http.getNonce.bind(http);
    http.request = (url, method, request) => this.#send(url, method, request);
    http.getNonce = async () => {
      const nonce = this.#nonce;
      this.#nonce = '';
      return nonce || (await requestNonce());
    };
  }

  /** Creates the account of the key, or finds it, and gives it this email address. */
  async register(email: string | undefined): Promise<AcmeAccount> {
    const contact = email === undefined ? [] : [`mailto:${email}`];
    await this.#directory();
    const reply = this.#checked(
      await this.#layers.api.createAccount({ termsOfServiceAgreed: true, contact }),
    );
    const url = textIn(reply.headers, 'location');
    // An existing account keeps its fields (RFC 8555, section 7.3.1).
    if (reply.status === 200) await this.#post(url, { contact });
    if (url === '') throw new AcmeError('unavailable', "the CA's response is not an account");
    const ordersUrl = textIn(reply.data, 'orders');
    return { directory: this.#opts.directory, url, ...(email && { email }), ...(ordersUrl && { ordersUrl }) };
  }

  /** Places an order. It names the certificate that it replaces, which exempts it from limits (RFC 9773, section 5). */
  async createOrder(host: string, replacedChain?: string): Promise<replies.Order> {
    const identifiers = [{ type: 'dns', value: host }];
    const replaces =
      (await this.hasAdvice()) && replacedChain ? await certificateIdOf(replacedChain) : undefined;
    try {
      const reply = this.#checked(await this.#layers.api.createOrder({ identifiers, replaces }));
      return replies.orderOf(textIn(reply.headers, 'location'), reply, this.#clock.wallMs());
    } catch (error) {
      // The certificate may belong to an earlier account, or count as replaced by an earlier order.
      if (replaces === undefined || !isRefusal(error)) throw error;
      return await this.createOrder(host);
    }
  }

  /** Returns an order for the host that is not finalized yet, from the end of the account's list. */
  async findOrder(ordersUrl: string, host: string): Promise<replies.Order | undefined> {
    let urls: string[] = [];
    let page: string | undefined = ordersUrl;
    for (let count = 0; page !== undefined && count < PAGES_MAX; count++) {
      const reply = await this.#post(page);
      urls = [...urls, ...replies.textsIn(reply.data, 'orders')].slice(-ORDERS_READ_MAX);
      page = replies.nextPageOf(reply);
    }
    for (const url of urls.reverse()) {
      const order = await this.order(url);
      if (order.hosts.join() === host && ['pending', 'ready'].includes(order.status)) return order;
    }
    return undefined;
  }

  async order(url: string): Promise<replies.Order> {
    return replies.orderOf(url, await this.#post(url), this.#clock.wallMs());
  }

  async authorization(url: string): Promise<replies.Authorization> {
    return replies.authorizationOf(await this.#post(url));
  }

  /** Tells the authority that it may validate the challenge. */
  async respond({ url }: replies.Challenge): Promise<void> {
    await this.#post(url, {});
  }

  /** Asks for the certificate of a key (PEM). */
  async finalize(order: replies.Order, host: string, key: string): Promise<replies.Order> {
    const { crypto } = this.#library;
    const [, request] = await crypto.createCsr({ altNames: [host] }, key);
    const reply = await this.#post(order.finalize, { csr: crypto.getPemBodyAsB64u(request) });
    return replies.orderOf(order.url, reply, this.#clock.wallMs());
  }

  /** Returns the chain of a valid order, in PEM. */
  async chain({ certificate }: replies.Order): Promise<string> {
    const { data } = await this.#post(certificate);
    return typeof data === 'string' ? data : '';
  }

  async hasAdvice(): Promise<boolean> {
    return textIn(await this.#directory(), 'renewalInfo') !== '';
  }

  /** Returns when the authority wants a certificate to be renewed; undefined if it does not say. */
  async advice(chain: string): Promise<Advice | undefined> {
    const base = textIn(await this.#directory(), 'renewalInfo');
    const id = await certificateIdOf(chain);
    if (base === '' || id === undefined) return undefined;
    const reply = await this.#send(`${base.replace(/\/$/, '')}/${id}`, 'get');
    return replies.adviceOf(reply, this.#clock.wallMs());
  }

  async #directory(): Promise<unknown> {
    const directory = await this.#layers.http.getDirectory().catch(throwAsGeneral);
    if (textIn(directory, 'newOrder') !== '') return directory;
    const message = `${this.#opts.directory} is not an ACME directory: check the swarm's label shoal.acme.directory`;
    throw new AcmeError('unavailable', message, { isGeneral: true });
  }

  /** Without a payload, reads the resource (RFC 8555, section 6.3). */
  async #post(url: string, payload: object | null = null): Promise<replies.Reply> {
    await this.#directory();
    return this.#checked(await this.#layers.api.apiRequest(url, payload));
  }

  #checked(reply: replies.Reply): replies.Reply {
    if (reply.status >= 300) throw replies.errorOf(reply, this.#clock.wallMs());
    return reply;
  }

  /** Replaces the library's function, which has no limits and cannot be aborted. */
  async #send(url: string, method: string, { data }: { data?: unknown } = {}): Promise<replies.Reply> {
    if (!url.startsWith('https://'))
      throw new AcmeError('unavailable', `the CA has named the address "${url}": expected one with https`);
    const { sendHttp, signal } = this.#job;
    const { status, headers, body } = await sendHttp({
      ...{ url, method, signal, roots: this.#opts.roots?.join('\n'), keepsAlive: true },
      ...{ msMax: REQUEST_MS_MAX, bytesMax: REPLY_BYTES_MAX, body: JSON.stringify(data) },
      headers: { 'Content-Type': 'application/jose+json' },
    }).catch((error: unknown) => {
      signal.throwIfAborted();
      throw unreachable(url, error as OutgoingError);
    });
    const reply = { status, headers, data: maybeParseJson(body.toString()) ?? body.toString() };
    // The library repeats a request whose nonce was refused, with the nonce of the refusal.
    if (textIn(reply.data, 'type').endsWith(':badNonce')) return reply;
    if (method === 'post') this.#nonce = textIn(headers, 'replay-nonce');
    return this.#checked(reply);
  }
}

/** The library's error is not kept as the cause: it holds the whole request, and would reach the log. */
function unreachable(url: string, { code, message: reason }: OutgoingError): AcmeError {
  const isUntrusted = /SELF_SIGNED|^UNABLE_TO_(VERIFY|GET)/.test(code ?? '');
  const hint = isUntrusted
    ? ". Put its root into a config, and name that in the swarm's label shoal.acme.root"
    : '';
  const message = `cannot reach the CA at ${URL.parse(url)?.host ?? url}: ${reason}${hint}`;
  return new AcmeError('unavailable', message, { isGeneral: true });
}

/** Returns the id of a chain's first certificate (RFC 9773, section 4.1); undefined if it does not name its issuer's key. */
async function certificateIdOf(chain: string): Promise<string | undefined> {
  const x509 = await loadX509();
  const { raw, serialNumber } = new X509Certificate(chain);
  const keyId = new x509.X509Certificate(raw).getExtension(x509.AuthorityKeyIdentifierExtension)?.keyId;
  if (keyId === undefined) return undefined;
  // In DER, a positive number whose first bit is set begins with a zero byte.
  const serial = /^[89A-F]/i.test(serialNumber) ? `00${serialNumber}` : serialNumber;
  return [keyId, serial].map((hex) => Buffer.from(hex, 'hex').toString('base64url')).join('.');
}

/* Reads the config and the secret that the swarm's labels `shoal.acme.root` and `shoal.acme.eab` name. */

/** The credentials of an account that the user has with the authority (RFC 8555, section 7.3.4). */
export interface ExternalAccount {
  readonly kid: string;
  /** In base64url. */
  readonly hmacKey: string;
}

/** Returns the certificates in a config, in PEM. Throws INVALID_ARGUMENT if it has none. */
export function rootsIn({ spec }: SecretOrConfig): string[] {
  try {
    return certificatesIn(textOf(spec.data)).map((certificate) => certificate.toString());
  } catch (error) {
    throw invalid(`config ${spec.name} of the label shoal.acme.root cannot be used: ${messageOf(error)}`);
  }
}

/** Reads KEY_ID:HMAC_KEY, or the two on lines of their own. Throws INVALID_ARGUMENT without quoting the secret. */
export function externalAccountIn({ spec }: SecretOrConfig): ExternalAccount {
  const [, kid, hmacKey] =
    /^([!-~]{1,256})[:\s]\s*([\w+/-]{16,512}={0,2})$/.exec(textOf(spec.data).trim()) ?? [];
  if (kid !== undefined && hmacKey !== undefined) return { kid: kid.replace(/:$/, ''), hmacKey };
  throw invalid(
    `secret ${spec.name} of the label shoal.acme.eab cannot be used: expected KEY_ID:HMAC_KEY, with the key in base64url`,
  );
}
