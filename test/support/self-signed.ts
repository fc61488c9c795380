import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';

/** Returns a certificate in PEM. It serves as that of server, client and authority. */
export function selfSignedPem(
  subject = '/CN=node',
  altName = 'IP:127.0.0.1',
  days = 1,
): { readonly cert: string; readonly key: string; readonly ca: string } {
  const request =
    `req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days ${days} -keyout -`.split(' ');
  const names = ['-subj', subject, '-addext', `subjectAltName=${altName}`];
  const pem = execFileSync('openssl', [...request, ...names], { encoding: 'utf8', stdio: 'pipe' });
  const at = pem.indexOf('-----BEGIN CERTIFICATE');
  return { key: pem.slice(0, at), cert: pem.slice(at), ca: pem.slice(at) };
}

/** Paths of a certificate and its key, both in PEM. */
export interface CertificateFiles {
  readonly certificate: string;
  readonly key: string;
}

/** Writes such a certificate, valid for 30 days, to `PREFIX.crt` and `PREFIX.key`. `altName` is `DNS:HOST` or `IP:ADDRESS`. */
export function selfSignedFiles(prefix: string, altName: string): CertificateFiles {
  const files = { certificate: `${prefix}.crt`, key: `${prefix}.key` };
  const { cert, key } = selfSignedPem('/CN=test', altName, 30);
  writeFileSync(files.certificate, cert);
  writeFileSync(files.key, key, { mode: 0o600 });
  return files;
}
