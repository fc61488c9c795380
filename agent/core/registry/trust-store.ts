import { join } from 'node:path';
import { createSecureContext, getCACertificates, type SecureContext } from 'node:tls';
import { entryNames, maybeReadText } from '../linux/files/maybe-read.ts';
import { certificatesIn, type RegistryCertificates } from './certificates.ts';

/** Files and folders with trusted certificate authorities. */
export interface CaLocations {
  /** Bundles of certificates. Only the first readable file is used. */
  readonly files: readonly string[];
  /** Folders whose certificates are trusted in addition to those in the bundle. */
  readonly folders: readonly string[];
}

/** The locations on common Linux distributions (Go's crypto/x509, root_linux.go). */
const FILES = [
  '/etc/ssl/certs/ca-certificates.crt',
  '/etc/pki/tls/certs/ca-bundle.crt',
  '/etc/ssl/ca-bundle.pem',
  '/etc/pki/tls/cacert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
  '/etc/ssl/cert.pem',
];
const FOLDERS = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

/** Returns the locations on this machine. SSL_CERT_FILE and SSL_CERT_DIR replace the defaults. */
export function caLocations(environment: NodeJS.ProcessEnv): CaLocations {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: folders } = environment;
  return { files: file ? [file] : FILES, folders: folders ? folders.split(':') : FOLDERS };
}

/**
 * Trusted certificates for TLS connections: the authorities built into Node, those of this machine and those configured for
 * a registry. Node's option `ca` replaces the built-in list, so that list is always passed along with the others.
 */
export class TrustStore {
  readonly #places: CaLocations;
  #known: readonly string[] | undefined;
  #usual: SecureContext | undefined;

  constructor(places: CaLocations) {
    this.#places = places;
  }

  /**
   * The TLS context without registry-specific certificates. Creating it takes about 50 ms, so it is cached. As in
   * dockerd, the machine's authorities are read at the first use.
   */
  get defaultContext(): SecureContext {
    this.#usual ??= createSecureContext({ ca: [...this.#authorities] });
    return this.#usual;
  }

  /** Returns a TLS context that includes the certificates of one registry. */
  contextWith({ authorities, clients }: RegistryCertificates): SecureContext {
    if (authorities.length === 0 && clients.length === 0) return this.defaultContext;
    return createSecureContext({
      ca: [...this.#authorities, ...authorities],
      cert: clients.map(({ cert }) => cert),
      key: clients.map(({ key }) => key),
    });
  }

  get #authorities(): readonly string[] {
    this.#known ??= [
      ...new Set([
        ...getCACertificates('default').map((pem) => pem.trim()),
        ...machineAuthorities(this.#places),
      ]),
    ];
    return this.#known;
  }
}

/** Reads the machine's certificate authorities. Node ignores damaged certificates. */
function machineAuthorities({ files, folders }: CaLocations): string[] {
  const bundle = files.map((file) => maybeReadText(file)).find((text) => text !== undefined) ?? '';
  const others = folders.flatMap((folder) =>
    filesIn(folder).map((name) => maybeReadText(join(folder, name)) ?? ''),
  );
  return [...new Set([bundle, ...others])].flatMap(certificatesIn);
}

/** Returns the files in a folder without OpenSSL's hash-named links to the same files. */
function filesIn(folder: string): string[] {
  return entryNames(folder).filter((name) => !/^[0-9a-f]{8}\.\d+$/.test(name));
}
