import { X509Certificate } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { refused, type ShoalError } from '#proto/base/errors.ts';

/** The certificates in `certs.d/HOST` for one registry, in PEM format. */
export interface RegistryCertificates {
  /** Certificate authorities for the registry's certificate, from `*.crt` files. */
  readonly authorities: readonly string[];
  /** Client certificates from `*.cert` files, each with the `*.key` file of the same name. */
  readonly clients: readonly { readonly cert: string; readonly key: string }[];
}

const NONE: RegistryCertificates = { authorities: [], clients: [] };

/**
 * Reads a registry's certificates from the folders `HOST[:PORT]` in several `certs.d` folders, as Docker lays them out.
 * Call this for each connection, so that new certificates take effect without a restart. FAILED_PRECONDITION names a
 * missing or invalid file.
 */
export function readCertificates(folders: readonly string[], host: string): RegistryCertificates {
  const found = folders.map((folder) => readFolder(join(folder, host)));
  return {
    authorities: found.flatMap(({ authorities }) => authorities),
    clients: found.flatMap(({ clients }) => clients),
  };
}

function readFolder(folder: string): RegistryCertificates {
  const names = namesIn(folder);
  if (names.length === 0) return NONE;
  const withEnding = (ending: string): string[] => names.filter((name) => name.endsWith(ending));
  const orphan = withEnding('.key').find((name) => !names.includes(name.replace(/\.key$/, '.cert')));
  if (orphan !== undefined)
    throw missing(folder, `client certificate ${orphan.replace(/\.key$/, '.cert')} for key ${orphan}`);
  return {
    authorities: withEnding('.crt').flatMap((name) => authoritiesIn(join(folder, name))),
    clients: withEnding('.cert').map((name) => clientOf(folder, name, names)),
  };
}

/** Returns the file names in a folder. As in Docker, a missing or unreadable folder counts as empty. */
function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder).sort();
  } catch (error) {
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'EPERM'].includes((error as NodeJS.ErrnoException).code ?? ''))
      return [];
    throw error;
  }
}

function clientOf(folder: string, name: string, names: readonly string[]): { cert: string; key: string } {
  const key = name.replace(/\.cert$/, '.key');
  if (!names.includes(key)) {
    const hint = 'CA certificates must use the extension .crt';
    throw missing(folder, `key ${key} for client certificate ${name}. ${hint}`);
  }
  return { cert: readFileSync(join(folder, name), 'utf8'), key: readFileSync(join(folder, key), 'utf8') };
}

function missing(folder: string, what: string): ShoalError {
  return refused(`${folder}: missing ${what}`);
}

function authoritiesIn(file: string): string[] {
  const found = certificatesIn(readFileSync(file, 'utf8'));
  if (found.length > 0 && found.every(isCertificate)) return found;
  throw refused(`${file}: expected certificates in PEM format, found something else`);
}

/** Returns the certificates in a PEM text, each without a final newline. */
export function certificatesIn(text: string): string[] {
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
  return blocks.map((block) => block.replaceAll('\r', ''));
}

function isCertificate(pem: string): boolean {
  try {
    return new X509Certificate(pem).subject !== undefined;
  } catch {
    return false;
  }
}
