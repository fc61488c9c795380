import { hkdfSync, randomBytes } from 'node:crypto';
import { AesGcm, KEY_BYTES } from './aes-gcm.ts';
import type { DerivationLimit } from './derivation-limit.ts';
import { datagramLabel } from './packet-format.ts';
import type { ReplayMemory, SessionName } from './replay-memory.ts';
import { ReplayWindow } from './replay-memory.ts';
import { socketAddress } from './udp.ts';

/** The keys of a network. Nodes send with one of them and accept all. */
export interface NetworkKeys {
  readonly vni: number;
  /** Secrets by key id, from 0 to 255. */
  readonly secrets: ReadonlyMap<number, Uint8Array>;
  readonly sendingKey: number;
}

/** A session is replaced before its 32-bit counter overflows. The margin covers all datagrams of one frame. */
const COUNTER_MAX = 2 ** 32 - 2 ** 17;
/** Inbound sessions kept per peer: the current one, and older ones from before a key rotation or a restart. */
const RECEIVING_MAX = 8;

export class SendingSession implements Disposable {
  readonly keyId: number;
  readonly label: number;
  readonly high: number;
  readonly low: number;
  readonly cipher: AesGcm;
  counter = 0;

  constructor(keyId: number, label: number, id: Buffer, key: Uint8Array) {
    this.keyId = keyId;
    this.label = label;
    this.high = id.readUInt32BE(0);
    this.low = id.readUInt32BE(4);
    this.cipher = new AesGcm(key, 'seal');
  }

  [Symbol.dispose](): void {
    this.cipher[Symbol.dispose]();
  }
}

export class ReceivingSession implements Disposable {
  readonly label: number;
  readonly high: number;
  readonly low: number;
  readonly cipher: AesGcm;
  window: ReplayWindow;
  /** Set by the first packet with a valid tag. */
  isAuthentic = false;

  constructor([label, , high, low]: SessionName, key: Uint8Array, words: Uint32Array | undefined) {
    this.label = label;
    this.high = high;
    this.low = low;
    this.window = new ReplayWindow(words);
    this.cipher = new AesGcm(key, 'open');
  }

  [Symbol.dispose](): void {
    this.cipher[Symbol.dispose]();
  }
}

export interface SessionsModules {
  readonly memory: Pick<ReplayMemory, 'find' | 'keep'>;
  readonly limit: Pick<DerivationLimit, 'take'>;
}

/**
 * The sessions with one peer on one network. Each direction and session has its own key, derived from the network's key and
 * a random session id. So a pair of key and counter never repeats, even after a restart.
 */
export class PeerSessions implements Disposable {
  readonly #local: string;
  readonly #remote: string;
  readonly #from: number;
  readonly #modules: SessionsModules;
  #keys: NetworkKeys;
  #sending: SendingSession | undefined;
  /** The most recently accepted session comes first. */
  #receiving: ReceivingSession[] = [];

  constructor(local: string, remote: string, keys: NetworkKeys, modules: SessionsModules) {
    this.#local = local;
    this.#remote = remote;
    this.#from = socketAddress(remote, 0).readUInt32BE(4);
    this.#modules = modules;
    this.#keys = keys;
  }

  /** Sends with the new sending key from now on, and drops inbound sessions whose key is not in `keys`. */
  changeKeys(keys: NetworkKeys): void {
    this.#keys = keys;
    const isValid = ({ label }: ReceivingSession): boolean => keys.secrets.has(label >>> 24);
    for (const session of this.#receiving) if (!isValid(session)) session[Symbol.dispose]();
    this.#receiving = this.#receiving.filter(isValid);
  }

  /** Returns the session for the next frame; undefined if the network has no key. */
  sending(): SendingSession | undefined {
    const session = this.#sending;
    const { sendingKey, secrets, vni } = this.#keys;
    if (session !== undefined && session.keyId === sendingKey && session.counter < COUNTER_MAX)
      return session;
    session?.[Symbol.dispose]();
    const secret = secrets.get(sendingKey);
    const id = randomBytes(8);
    this.#sending =
      secret &&
      new SendingSession(sendingKey, datagramLabel(sendingKey, vni), id, this.#key(secret, id, true));
    return this.#sending;
  }

  /**
   * Returns the session of a received packet; undefined if its key is unknown or the limit on key derivations is reached. If
   * the session is new (not `isAuthentic`), the caller must pass it to `accept` or dispose of it.
   */
  receiving(label: number, high: number, low: number): ReceivingSession | undefined {
    const sessions = this.#receiving;
    for (const session of sessions)
      if (session.low === low && session.high === high && session.label === label) return session;
    const secret = this.#keys.secrets.get(label >>> 24);
    if (secret === undefined || !this.#modules.limit.take()) return undefined;
    const id = Buffer.alloc(8);
    id.writeUInt32BE(high, 0);
    id.writeUInt32BE(low, 4);
    const name = [label, this.#from, high, low] as const;
    return new ReceivingSession(name, this.#key(secret, id, false), this.#modules.memory.find(name));
  }

  /** Keeps a session after its first authentic packet. Forgets the oldest one if there are too many. */
  accept(session: ReceivingSession): void {
    const { memory } = this.#modules;
    const name = [session.label, this.#from, session.high, session.low] as const;
    if (memory.find(name) === undefined)
      session.window = new ReplayWindow(memory.keep(name, session.window.words));
    session.isAuthentic = true;
    this.#receiving.unshift(session);
    if (this.#receiving.length > RECEIVING_MAX) this.#receiving.pop()?.[Symbol.dispose]();
  }

  #key(secret: Uint8Array, session: Buffer, sends: boolean): Uint8Array {
    const [from, to] = sends ? [this.#local, this.#remote] : [this.#remote, this.#local];
    const purpose = `shoal encrypted network ${this.#keys.vni} from ${from} to ${to}`;
    return new Uint8Array(hkdfSync('sha256', secret, session, purpose, KEY_BYTES));
  }

  [Symbol.dispose](): void {
    this.#sending?.[Symbol.dispose]();
    for (const session of this.#receiving) session[Symbol.dispose]();
    this.#receiving = [];
    this.#sending = undefined;
  }
}
