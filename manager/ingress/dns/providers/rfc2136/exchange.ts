import { connect } from 'node:net';
import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { type DnsFailureKind, DnsProviderError } from '../provider.ts';
import type { TsigKey } from './key.ts';
import { FUDGE_SECONDS, type Signature, sign, signatureOf } from './tsig.ts';
import { withLength } from './wire.ts';

export interface NameServerLogin {
  readonly host: string;
  readonly port: number;
  readonly key: TsigKey;
}

export type ExchangeClock = Pick<Clock, 'wallMs' | 'timer'>;

/** In the order of their numbers (RFC 2136, section 2.2). */
const CODES = [
  'NOERROR',
  'FORMERR',
  'SERVFAIL',
  'NXDOMAIN',
  'NOTIMP',
  'REFUSED',
  'YXDOMAIN',
  'YXRRSET',
  'NXRRSET',
  'NOTAUTH',
  'NOTZONE',
] as const;
export type ResponseCode = (typeof CODES)[number];
/** Servers may not sign these, and they say nothing about records. */
const UNSIGNED_CODES: readonly ResponseCode[] = ['FORMERR', 'SERVFAIL', 'NOTIMP', 'REFUSED', 'NOTAUTH'];
const [BADSIG, BADTIME] = [16, 18];
const RESPONSE_MS_MAX = 10_000;

/** Sends a signed message, and returns the response once its signature is verified. */
export async function exchange(
  login: NameServerLogin,
  clock: ExchangeClock,
  message: Buffer,
  signal: AbortSignal,
): Promise<{ code: ResponseCode; bytes: Buffer }> {
  const nowSeconds = Math.floor(clock.wallMs() / 1_000);
  const request = sign(message, login.key, nowSeconds);
  const bytes = await send(login, clock, request.bytes, signal);
  const signature = parsing(login, () => signatureOf(bytes, login.key, request.mac));
  const code = CODES[bytes.readUInt8(3) & 0xf] ?? 'SERVFAIL';
  if (signature?.error) throw refusalOf(login, signature, nowSeconds);
  if (signature?.isValid ?? UNSIGNED_CODES.includes(code)) return { code, bytes };
  throw serverError(
    login,
    'login',
    `has not signed its response with the key: give the address of the zone's primary server, not of a resolver`,
  );
}

export function serverError(
  { host, port }: NameServerLogin,
  kind: DnsFailureKind,
  predicate: string,
): DnsProviderError {
  return new DnsProviderError(
    kind,
    `the name server ${host.includes(':') ? `[${host}]` : host}:${port} ${predicate}`,
  );
}

/** Returns the result of `parse`, and reports its failure as one of the server. */
export function parsing<T>(login: NameServerLogin, parse: () => T): T {
  try {
    return parse();
  } catch {
    throw serverError(login, 'unreachable', 'has sent a response that is not a DNS message');
  }
}

/** The name of an unknown key is not quoted: it is the secret if the two were swapped. */
function refusalOf(
  login: NameServerLogin,
  { error, serverSeconds }: Signature,
  nowSeconds: number,
): DnsProviderError {
  if (error === BADSIG)
    return serverError(login, 'login', `has another secret for the key ${login.key.name} (BADSIG)`);
  if (error !== BADTIME)
    return serverError(
      login,
      'login',
      'knows no key with this name and algorithm, or does not allow it for this zone or address (BADKEY)',
    );
  const minutes = Math.round(Math.abs(serverSeconds - nowSeconds) / 60);
  const side = serverSeconds > nowSeconds ? 'ahead of' : 'behind';
  return serverError(
    login,
    'clock',
    `has a clock that is ${minutes} minutes ${side} the leader's, and signatures allow ${FUDGE_SECONDS / 60}: synchronize both clocks (BADTIME)`,
  );
}

/** Uses TCP, so that no response is truncated and no update arrives twice. */
async function send(
  login: NameServerLogin,
  clock: ExchangeClock,
  message: Buffer,
  signal: AbortSignal,
): Promise<Buffer> {
  signal.throwIfAborted();
  const socket = connect({ host: login.host, port: login.port });
  const abort = (): void => void socket.destroy();
  signal.addEventListener('abort', abort);
  const cancel = timerWithoutStalls(clock, RESPONSE_MS_MAX, () =>
    socket.destroy(new Error(`no response within ${RESPONSE_MS_MAX / 1_000} s`)),
  );
  try {
    socket.write(withLength(message));
    return await firstMessage(socket);
  } catch (error) {
    signal.throwIfAborted();
    throw serverError(
      login,
      'unreachable',
      `is unreachable by TCP: ${(error as NodeJS.ErrnoException).code ?? messageOf(error)}`,
    );
  } finally {
    cancel();
    signal.removeEventListener('abort', abort);
    socket.destroy();
  }
}

async function firstMessage(chunks: AsyncIterable<Buffer>): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of chunks) {
    bytes = Buffer.concat([bytes, chunk]);
    const end = 2 + (bytes.length < 2 ? 0 : bytes.readUInt16BE());
    if (bytes.length >= end) return bytes.subarray(2, end);
  }
  throw new Error('it has closed the connection without a response');
}
