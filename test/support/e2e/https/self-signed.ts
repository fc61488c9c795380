import { runCommand } from '#deploy/local/lan.ts';

/** Paths of a certificate and its key, both in PEM. */
export interface CertificateFiles {
  readonly certificate: string;
  readonly key: string;
}

/** Writes a certificate that is its own root to `PREFIX.crt` and `PREFIX.key`. `name` is `DNS:HOST` or `IP:ADDRESS`. */
export async function selfSigned(prefix: string, name: string): Promise<CertificateFiles> {
  const files = { certificate: `${prefix}.crt`, key: `${prefix}.key` };
  await runCommand([
    ...([
      'openssl',
      'req',
      '-x509',
      '-nodes',
      '-newkey',
      'ec',
      '-pkeyopt',
      'ec_paramgen_curve:P-256',
    ] as const),
    ...[
      '-subj',
      '/CN=test',
      '-addext',
      `subjectAltName=${name}`,
      '-keyout',
      files.key,
      '-out',
      files.certificate,
    ],
  ]);
  return files;
}
