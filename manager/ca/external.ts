import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { connect } from 'node:tls';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { httpSender } from '#proto/http/outgoing/send.ts';
import { rootDigest } from '#proto/rpc/join-token.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import type { Cluster, RootCa } from '#proto/types/objects.ts';
import type { ExternalCa } from '#proto/types/specs.ts';

/*
 * Client of external certificate authorities with the API of CFSSL: POST of a signing request as JSON to the URL, over
 * TLS. The authority's certificate must be signed by the root whose key it holds. This manager authenticates with its
 * own certificate.
 */

const TIMEOUT_MS = 5_000;
const REPLY_BYTES_MAX = 1 << 20;
const HTTPS_PORT = 443;

/** A signing request; the fields have CFSSL's names. */
export interface SignRequest {
  /** PEM. */
  readonly certificate_request: string;
  readonly hosts?: readonly string[];
  readonly subject: { readonly CN: string; readonly names: readonly Readonly<Record<string, string>>[] };
  /** `value`: DER in hex. */
  readonly extensions?: readonly {
    readonly id: string;
    readonly critical: boolean;
    readonly value: string;
  }[];
}

/** Returns the external CAs that have the key of this root. */
export function externalCasOf(
  { spec, rootCa }: Pick<Cluster, 'spec' | 'rootCa'>,
  root: Pick<RootCa, 'digest'>,
): readonly ExternalCa[] {
  return (spec.externalCas ?? []).filter(
    ({ caCert }) => (caCert === undefined ? rootCa.digest : digestOf(caCert)) === root.digest,
  );
}

function digestOf(certificate: string): string | undefined {
  try {
    return rootDigest(certificate);
  } catch {
    return undefined;
  }
}

/**
 * Returns the certificate (PEM) from the first CA that signs the request. If none signs, throws FAILED_PRECONDITION if at
 * least one CA refused the request, and UNAVAILABLE if no CA answered.
 */
export async function signExternally(
  cas: readonly ExternalCa[],
  root: Pick<RootCa, 'certificate'>,
  request: SignRequest,
  identity: TlsIdentity,
): Promise<string> {
  const failures: string[] = [];
  let isRefused = false;
  for (const { url } of cas) {
    try {
      const reply = await post(url, JSON.stringify(request), tlsOpts(root, identity));
      isRefused = true;
      return certificateIn(reply);
    } catch (error) {
      failures.push(`${url}: ${messageOf(error)}`);
    }
  }
  throw new ShoalError(
    isRefused ? 'FAILED_PRECONDITION' : 'UNAVAILABLE',
    `no external CA has signed the certificate: ${failures.join('; ')}`,
  );
}

/** Whether at least one of the CAs is reachable and presents a TLS certificate signed by `root`. */
export async function isAnyReachable(
  cas: readonly ExternalCa[],
  root: Pick<RootCa, 'certificate'>,
  identity: TlsIdentity,
): Promise<boolean> {
  for (const { url } of cas) if (await isReachable(url, tlsOpts(root, identity))) return true;
  return false;
}

type TlsOpts = ReturnType<typeof tlsOpts>;

function tlsOpts({ certificate }: Pick<RootCa, 'certificate'>, identity: TlsIdentity) {
  return { ca: certificate, cert: identity.certificate, key: identity.key };
}

async function isReachable(url: string, opts: TlsOpts): Promise<boolean> {
  if (!URL.canParse(url)) return false;
  const { protocol, hostname, port } = new URL(url);
  if (protocol !== 'https:') return false;
  const host = hostname.replace(/^\[|\]$/g, '');
  const socket = connect({ ...opts, host, port: Number(port || HTTPS_PORT), timeout: TIMEOUT_MS });
  socket.once('timeout', () => socket.destroy(new Error('no response')));
  try {
    await once(socket, 'secureConnect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

/** As in Docker, without a proxy: the authority is part of the cluster. */
async function post(url: string, body: string, { ca: roots, ...client }: TlsOpts): Promise<string> {
  const limits = { roots, client, msMax: TIMEOUT_MS, bytesMax: REPLY_BYTES_MAX };
  if (!url.startsWith('https:')) throw new Error('expected an address with https');
  const reply = await httpSender()({
    method: 'POST',
    url,
    headers: { 'content-type': 'application/json' },
    body,
    ...limits,
  });
  const text = reply.body.toString();
  if (reply.status === 200) return text;
  throw new Error(`unexpected status code in CSR response: ${reply.status} - ${text.slice(0, 200)}`);
}

interface CfsslReply {
  readonly success?: boolean;
  readonly result?: { readonly certificate?: unknown } | null;
  readonly errors?: readonly { readonly message?: string }[];
}

function certificateIn(text: string): string {
  const { success, result, errors = [] } = JSON.parse(text) as CfsslReply;
  if (!success || typeof result?.certificate !== 'string') {
    const reasons = errors.map(({ message }) => message).join(', ');
    throw new Error(`certificate signing request failed${reasons && `: ${reasons}`}`);
  }
  return new X509Certificate(result.certificate).toString();
}
