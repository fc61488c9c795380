import { type EnvEntry, envEntriesOf } from '../../base/env-file.ts';
import { refused } from '../../base/errors.ts';
import { decodeText } from '../../base/text.ts';
import { sameValue } from '../same-value.ts';
import type { Repository } from '../settings/backup-types.ts';
import type { LabelMap } from '../specs.ts';
import type { RepositoryAccess } from './assigned.ts';

/* Reads the password of a repository and the keys of its storage. No message contains a part of them. */

/** The contents of a secret or file, and its name for messages. */
export interface SecretText {
  readonly name: string;
  readonly data: Uint8Array;
}

/** The only variables that a secret may set for restic, which runs as root. */
const STORAGE_VARIABLES: Readonly<Record<Repository['kind'], readonly string[]>> = {
  folder: [],
  sftp: [],
  rest: ['RESTIC_REST_USERNAME', 'RESTIC_REST_PASSWORD'],
  s3: ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN', 'AWS_DEFAULT_REGION'],
};
const KNOWN = Object.values(STORAGE_VARIABLES).flat();

/** Far below the 128 KiB that Linux allows for one environment variable. */
const SECRET_BYTES_MAX = 16 * 1024;

/** The names under which `RepositoryAccess.env` has the contents of ssh's files. */
export const SSH_FILES = { key: 'SSH_KEY', knownHosts: 'SSH_KNOWN_HOSTS' } as const;

const PRIVATE_KEY = /^-----BEGIN [A-Z ]*PRIVATE KEY-----$.+?^-----END [A-Z ]*PRIVATE KEY-----/ms;
/** A line of ssh-keyscan or of known_hosts. */
const HOST_KEY = /^(@cert-authority\s+)?[^\s#]\S*\s+(ssh|ecdsa|sk)-\S+\s+[\w+/=]+/;
/** The heading of a profile in ~/.aws/credentials. */
const PROFILE = /^\[[^\]]+\]\s*([#;].*)?$/;

/** Returns the password without surrounding white space, as restic reads a password file. */
export function parsePassword(secret: SecretText): string {
  const password = textOf(secret).trim();
  if (password === '') throw refused(`${secret.name} is empty: expected the password of the repository`);
  return password;
}

/** Returns the variables for one kind of storage. `$` and backslashes are ordinary characters. */
export function parseKeys(
  secret: SecretText,
  kind: Repository['kind'],
): Pick<RepositoryAccess, 'env' | 'uncommentedEnv'> {
  const text = linesOf(textOf(secret)).join('\n');
  const lines = text.replace(PRIVATE_KEY, (key) => key.replace(/.+/g, '')).split('\n');
  if (kind === 'sftp') return { env: sshFilesOf(PRIVATE_KEY.exec(text)?.[0], lines, secret.name) };
  // A volume with a repository of its own may inherit the swarm's keys for another kind of storage.
  const entries = entriesIn(lines, secret.name).filter(({ name }) => STORAGE_VARIABLES[kind].includes(name));
  const env = Object.fromEntries(
    entries.map(({ name, written }) => [name, written.trim().replace(/^(["'])(.*)\1$/, '$2')]),
  );
  const uncommentedEnv = Object.fromEntries(
    entries.map(({ name, value, quotes }) => [name, quotes ? value : value.replace(/\s+#.*/, '')]),
  );
  return sameValue(env, uncommentedEnv) ? { env } : { env, uncommentedEnv };
}

function linesOf(text: string): string[] {
  return text.split(text.includes('\n') ? '\n' : '\r').map((line) => line.replaceAll('\r', '').trim());
}

function entriesIn(lines: readonly string[], source: string): EnvEntry[] {
  if (lines.filter((line) => PROFILE.test(line)).length > 1)
    throw refused(`${source} has several profiles: keep only the repository's profile`);
  return lines.flatMap((line, index) => {
    if (/^([#;]|$)/.test(line) || PROFILE.test(line)) return [];
    // Text from a web page may have no-break spaces around the name.
    const [entry] = envEntriesOf(line.replace(/^[\w\s]+/, (start) => start.replace(/\s/g, ' ')));
    const name = entry?.name.toUpperCase().replace(/^(AWS_)?REGION$/, 'AWS_DEFAULT_REGION') ?? '';
    if (entry && KNOWN.includes(name)) return { ...entry, name };
    if (HOST_KEY.test(line)) return [];
    throw refused(
      `${source}, line ${index + 1}: expected NAME=VALUE with one of the names ${KNOWN.join(', ')}`,
    );
  });
}

function sshFilesOf(key: string | undefined, otherLines: readonly string[], source: string): LabelMap {
  const hosts = otherLines.filter((line) => HOST_KEY.test(line));
  if (key !== undefined && hosts.length > 0)
    return {
      [SSH_FILES.key]: `${key.replace(/\n+/g, '\n')}\n`,
      [SSH_FILES.knownHosts]: `${hosts.join('\n')}\n`,
    };
  throw refused(
    `${source} has no ${key === undefined ? 'private key' : 'key of the server'}: expected a private key without passphrase and the server's keys, as from "cat KEY; ssh-keyscan -p PORT HOST"`,
  );
}

/** Returns the text of a secret with a password or keys; undefined if it is binary or too long. */
export function maybeSecretText(data: Uint8Array): string | undefined {
  try {
    const text = decodeText(data);
    return data.length > SECRET_BYTES_MAX || /[\0\ufffd]/.test(text) ? undefined : text;
  } catch {
    return undefined;
  }
}

function textOf({ name, data }: SecretText): string {
  const text = maybeSecretText(data);
  if (text !== undefined) return text;
  throw refused(
    `${name} is binary or too long: expected text in UTF-8 of at most ${SECRET_BYTES_MAX} bytes, such as the output of "openssl rand -base64 32"`,
  );
}
