import { execFileSync } from 'node:child_process';

/** Returns a certificate that is valid for a day, in PEM. It serves as that of server, client and authority. */
export function selfSignedPem(
  subject = '/CN=node',
  altName = 'IP:127.0.0.1',
): { readonly cert: string; readonly key: string; readonly ca: string } {
  const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1 -keyout -'.split(' ');
  const names = ['-subj', subject, '-addext', `subjectAltName=${altName}`];
  const pem = execFileSync('openssl', [...request, ...names], { encoding: 'utf8', stdio: 'pipe' });
  const at = pem.indexOf('-----BEGIN CERTIFICATE');
  return { key: pem.slice(0, at), cert: pem.slice(at), ca: pem.slice(at) };
}
