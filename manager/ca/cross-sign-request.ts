import type { SignRequest } from './external.ts';
import { loadX509, signerOf } from './x509.ts';

const BASIC_CONSTRAINTS = '2.5.29.19';

/**
 * Returns the request that makes an external CA sign another root (PEM certificate and key) as an intermediate CA. CFSSL
 * copies only the names from a CSR, so the basic constraints extension is repeated in `extensions`.
 */
export async function crossSignRequest(certificate: string, key: string): Promise<SignRequest> {
  const x509 = await loadX509();
  const root = new x509.X509Certificate(certificate);
  const constraints = new x509.BasicConstraintsExtension(true, undefined, true);
  const { signingKey, signingAlgorithm } = signerOf(key);
  const publicKey = await root.publicKey.export();
  const request = await x509.Pkcs10CertificateRequestGenerator.create({
    name: root.subjectName.toJSON(),
    keys: { privateKey: signingKey, publicKey },
    signingAlgorithm,
    extensions: [constraints],
  });
  const field = (name: string): string | undefined => root.subjectName.getField(name)[0];
  const names = ['C', 'ST', 'L', 'O', 'OU'].flatMap((name) => {
    const value = field(name);
    return value === undefined ? [] : [[name, value] as const];
  });
  return {
    certificate_request: `${request.toString('pem')}\n`,
    subject: { CN: field('CN') ?? '', names: names.length === 0 ? [] : [Object.fromEntries(names)] },
    extensions: [
      { id: BASIC_CONSTRAINTS, critical: true, value: Buffer.from(constraints.value).toString('hex') },
    ],
  };
}
