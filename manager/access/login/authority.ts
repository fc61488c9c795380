import { createPublicKey, type KeyObject } from 'node:crypto';
import { isIP } from 'node:net';
import type { Extension } from '@peculiar/x509';
import { invalid } from '#proto/base/errors.ts';
import { BACKDATED_MS } from '#proto/rpc/certificates.ts';
import type { AccessPort } from '#proto/types/access/login.ts';
import { createRootCa, type IssuerModules, serialNumber, verifyingKey } from '../../ca/root.ts';
import { loadX509, signerOf } from '../../ca/x509.ts';
import { newKey } from '../../control/certificates/pem.ts';

/*
 * The users' authority is apart from that of the nodes: a user's certificate is never a node's, and a rotation of the nodes'
 * root ends no login.
 */

export type Authority = Pick<AccessPort, 'root' | 'key'>;

/** A chain and its key, in PEM. */
export interface ServerCertificate {
  readonly cert: string;
  readonly key: string;
}

export const SERVER_LIFETIME_MS = 30 * 86_400_000;

interface Leaf {
  readonly name: string;
  readonly publicKey: KeyObject;
  readonly expiresAtMs: number;
  readonly extensions: readonly Extension[];
}

/** The name has the cluster's id, because clients confuse roots of the same name. */
export async function createAuthority(clusterId: string, modules: IssuerModules): Promise<Authority> {
  const { certificate, key } = await createRootCa(modules, `Shoal users ${clusterId}`);
  return { root: certificate, key: key as string };
}

/** Reads the key that a client wants certified. Throws INVALID_ARGUMENT unless it is a public ECDSA P-256 key in PEM. */
export function parseClientKey(pem: string): KeyObject {
  const refusal = invalid('invalid PublicKey: expected a public ECDSA P-256 key in PEM');
  if (!pem.startsWith('-----BEGIN PUBLIC KEY-----')) throw refusal;
  try {
    const key = createPublicKey(pem);
    if (key.asymmetricKeyDetails?.namedCurve === 'prime256v1') return key;
  } catch {
    // The refusal below says more than OpenSSL's message.
  }
  throw refusal;
}

/** Returns a client's certificate, whose only statement is the id of a credential. It cannot serve as a server's. */
export async function signClient(
  authority: Authority,
  leaf: Omit<Leaf, 'extensions'>,
  modules: IssuerModules,
): Promise<string> {
  const x509 = await loadX509();
  const extensions = [new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.clientAuth])];
  return sign(authority, { ...leaf, extensions }, modules);
}

/** Returns a new certificate for the port. The chain ends with the root, which new clients compare with their fingerprint. */
export async function issueServerCertificate(
  authority: Authority,
  hosts: readonly string[],
  modules: IssuerModules,
): Promise<ServerCertificate> {
  const x509 = await loadX509();
  const key = newKey();
  const names = hosts.map((value) => ({ type: isIP(value) === 0 ? 'dns' : 'ip', value }) as const);
  const leaf = {
    name: 'Shoal manager',
    publicKey: createPublicKey(key),
    expiresAtMs: modules.clock.wallMs() + SERVER_LIFETIME_MS,
    extensions: [
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(names),
    ],
  };
  return { cert: (await sign(authority, leaf, modules)) + authority.root, key };
}

async function sign({ root, key }: Authority, leaf: Leaf, { clock, random }: IssuerModules): Promise<string> {
  const x509 = await loadX509();
  const issuer = new x509.X509Certificate(root);
  const certificate = await x509.X509CertificateGenerator.create({
    serialNumber: serialNumber(random),
    subject: [{ CN: [leaf.name] }],
    issuer: issuer.subjectName,
    notBefore: new Date(Math.max(0, clock.wallMs() - BACKDATED_MS)),
    notAfter: new Date(leaf.expiresAtMs),
    publicKey: verifyingKey(leaf.publicKey),
    ...signerOf(key),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
      ...leaf.extensions,
    ],
  });
  return `${certificate.toString('pem')}\n`;
}
