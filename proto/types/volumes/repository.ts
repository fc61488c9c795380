import { refused, type ShoalError } from '../../base/errors.ts';
import type { Cluster, SecretOrConfig } from '../objects.ts';
import { REPOSITORY, type Repository } from '../settings/backup-types.ts';
import { volumeSettingsOf, withSwarmDefaults } from '../settings/read.ts';
import { INHERITED_SETTINGS } from '../settings/volume-table.ts';
import type { LabelMap } from '../specs.ts';
import { type ByName, findByNames, fullNamesOf } from '../stacks.ts';
import type { RepositoryAccess } from './assigned.ts';
import type { RepositoryCheck } from './backup-state.ts';
import type { Volume } from './volume.ts';

/* From the labels `shoal.backup.*` and the secrets that they name to what restic needs. */

/** The parts of the store that decide on a repository. */
export interface RepositoryView {
  readonly cluster: Cluster | undefined;
  readonly secrets: ByName<SecretOrConfig>;
  readonly volumes: { get(name: string): Volume | undefined; all(): Iterable<Volume> };
}

/** The only variables that a secret may set for restic, which runs as root. */
const STORAGE_VARIABLES: Readonly<Record<Repository['kind'], readonly string[]>> = {
  folder: [],
  sftp: [],
  rest: ['RESTIC_REST_USERNAME', 'RESTIC_REST_PASSWORD'],
  s3: ['AWS_ACCESS_KEY_ID', 'AWS_SECRET_ACCESS_KEY', 'AWS_SESSION_TOKEN', 'AWS_DEFAULT_REGION'],
};

/** Far below the 128 KiB that Linux allows for one environment variable. */
const SECRET_BYTES_MAX = 16 * 1024;

/** No volume has this name. */
const MANAGERS = '';

const { backupRepository, backupPasswordSecret, backupKeysSecret } = INHERITED_SETTINGS;

/** Returns what a backup does with the tasks. `settings` are those of `withSwarmDefaults`. */
export function backupModeOf(settings: LabelMap): 'pause' | 'stop' | 'live' {
  const { backupMode, backupCommand } = volumeSettingsOf({ labels: settings });
  return backupMode ?? (backupCommand ? 'live' : 'stop');
}

/**
 * Returns the repository of a volume, also for a name without a row. During a restore from another volume, that volume's
 * repository. Throws like `repositoryAccessOf`.
 */
export function repositoryOfVolume(view: RepositoryView, name: string): RepositoryAccess {
  const volume = view.volumes.get(name);
  const source = view.volumes.get(volume?.operation?.restoreFrom?.volume ?? name) ?? volume;
  const access = repositoryAccessOf(view, source?.labels);
  return { ...access, mayCreate: isFirstWriter(view, access, name) };
}

/** Returns the repository for the backup of the managers' state. Throws like `repositoryAccessOf`. */
export function repositoryOfManagers(view: RepositoryView): RepositoryAccess {
  const access = repositoryAccessOf(view);
  return { ...access, mayCreate: isFirstWriter(view, access, MANAGERS) };
}

/** Whether the backup of `name` has started before all others that run with a repository that is still unused. */
function isFirstWriter(
  { cluster, volumes }: RepositoryView,
  access: RepositoryAccess,
  name: string,
): boolean {
  if (access.hasBackups) return false;
  const writers = [
    { id: MANAGERS, labels: undefined, startedAtMs: cluster?.backup?.startedAtMs ?? Infinity },
    ...Array.from(volumes.all(), ({ id, labels, operation }) => {
      return { id, labels, startedAtMs: operation?.kind === 'backup' ? operation.startedAtMs : Infinity };
    }),
  ].filter(({ labels, startedAtMs }) => {
    if (startedAtMs === Infinity) return false;
    const { backupRepository } = volumeSettingsOf({
      labels: withSwarmDefaults(labels, cluster?.spec.labels),
    });
    return backupRepository?.location === access.repository;
  });
  return writers.sort((a, b) => a.startedAtMs - b.startedAtMs)[0]?.id === name;
}

/**
 * Returns the repository that a volume's labels name, with the swarm's as defaults; without labels, that of the swarm. A
 * rotated secret counts with its newest version. Throws FAILED_PRECONDITION with the remedy if a label or secret is missing
 * or invalid; the message contains nothing of a secret.
 */
export function repositoryAccessOf(view: RepositoryView, labels: LabelMap = {}): RepositoryAccess {
  const settings = withSwarmDefaults(labels, view.cluster?.spec.labels);
  const { kind, location } = repositoryIn(settings);
  const secretOf = (label: string): SecretText | undefined => {
    const name = settings[label];
    // Only a volume's own label may mean a secret of its stack.
    return name ? readSecret(view, label, label in labels ? fullNamesOf(name, labels) : [name]) : undefined;
  };
  const password = secretOf(backupPasswordSecret.label);
  if (password === undefined) throw missingLabel(backupPasswordSecret.label, 'SECRET', 'password');
  const keys = secretOf(backupKeysSecret.label);
  if (keys === undefined && kind === 'sftp')
    throw missingLabel(backupKeysSecret.label, 'SECRET', 'key of ssh');
  return {
    repository: location,
    password: parsePassword(password),
    env: keys ? parseKeys(keys, kind) : {},
    clusterId: view.cluster?.id ?? '',
    epoch: view.cluster?.epoch ?? 0,
    ...(view.cluster?.line && { line: view.cluster.line }),
    hasBackups: hasBackupsIn(view, location),
    mayCreate: false,
    rottenPacks: checkOf(view.cluster, location)?.rottenPacks ?? [],
  };
}

export function checkOf(
  cluster: Cluster | undefined,
  location: string | undefined,
): RepositoryCheck | undefined {
  return cluster?.repositoryChecks?.find(({ repository }) => repository === location);
}

export function hasBackupsIn({ cluster, volumes }: RepositoryView, location: string): boolean {
  if (cluster?.backup?.last?.repository === location) return true;
  return Iterator.from(volumes.all()).some(({ lastBackup }) => lastBackup?.repository === location);
}

function repositoryIn(settings: LabelMap): Repository {
  const { label } = backupRepository;
  const text = settings[label];
  if (!text)
    throw refused(
      `no repository for backups is set: run "shoal backup enable REPOSITORY", or give the volume the label ${label}`,
    );
  const repository = REPOSITORY.parse(text);
  if (repository === undefined) throw refused(`invalid label ${label}: expected ${REPOSITORY.expected}`);
  return repository;
}

function missingLabel(label: string, value: string, what: string): ShoalError {
  return refused(
    `no ${what} for backups is set: run "shoal swarm update --label-add ${label}=${value}", or give the volume that label`,
  );
}

/** The contents of a secret or file, and its name for messages. */
export interface SecretText {
  readonly name: string;
  readonly data: Uint8Array;
}

function readSecret({ secrets }: RepositoryView, label: string, names: readonly string[]): SecretText {
  const secret = findByNames(secrets, names);
  if (secret !== undefined) return { name: `secret ${secret.spec.name}`, data: secret.spec.data };
  const name = names.at(-1);
  throw refused(
    `secret ${name}, which the label ${label} names, does not exist: run "shoal secret create ${name} FILE"`,
  );
}

/** Returns the password without surrounding white space, as restic reads a password file. */
export function parsePassword(secret: SecretText): string {
  const password = textOf(secret).trim();
  if (password === '') throw refused(`${secret.name} is empty: expected the password of the repository`);
  return password;
}

/** Returns the variables for one kind of storage, from lines in the form of a shell's environment file. */
export function parseKeys(secret: SecretText, kind: Repository['kind']): LabelMap {
  const text = textOf(secret).replaceAll('\r', '');
  if (kind === 'sftp') return sshKeysIn(text, secret.name);
  const known = Object.values(STORAGE_VARIABLES).flat();
  const entries = text
    .replace(PRIVATE_KEY, (key) => key.replace(/.+/g, ''))
    .split('\n')
    .map((line) => line.trim())
    .flatMap((line, index): [string, string][] => {
      if (line === '' || line.startsWith('#') || HOST_KEY.test(line)) return [];
      const [, name = '', value = ''] = /^(?:export\s+)?(\w+)\s*=\s*(.*)$/.exec(line) ?? [];
      if (known.includes(name)) return [[name, value.replace(/^(["'])(.*)\1$/, '$2')]];
      throw refused(
        `${secret.name}, line ${index + 1}: expected NAME=VALUE with one of the names ${known.join(', ')}`,
      );
    });
  // A volume with a repository of its own may inherit the swarm's keys for another kind of storage.
  return Object.fromEntries(entries.filter(([name]) => STORAGE_VARIABLES[kind].includes(name)));
}

/** The names under which `RepositoryAccess.env` has the contents of ssh's files. */
export const SSH_FILES = { key: 'SSH_KEY', knownHosts: 'SSH_KNOWN_HOSTS' } as const;

const PRIVATE_KEY = /^-----BEGIN [A-Z ]*PRIVATE KEY-----$.+?^-----END [A-Z ]*PRIVATE KEY-----$/ms;
/** A line of ssh-keyscan or of known_hosts. */
const HOST_KEY = /^(@cert-authority )?[^\s#]\S* (ssh|ecdsa|sk)-\S+ [\w+/=]+/;

function sshKeysIn(text: string, name: string): LabelMap {
  const [key] = PRIVATE_KEY.exec(text) ?? [];
  const hosts = text.split('\n').filter((line) => HOST_KEY.test(line));
  if (key !== undefined && hosts.length > 0)
    return { [SSH_FILES.key]: `${key}\n`, [SSH_FILES.knownHosts]: `${hosts.join('\n')}\n` };
  throw refused(
    `${name} has no ${key === undefined ? 'private key' : 'key of the server'}: expected a private key without passphrase and the server's keys, as from "cat KEY; ssh-keyscan HOST"`,
  );
}

function textOf({ name, data }: SecretText): string {
  const text = data.length > SECRET_BYTES_MAX ? undefined : new TextDecoder().decode(data);
  if (text !== undefined && !text.includes('\0') && !text.includes('\ufffd')) return text;
  throw refused(
    `${name} is binary or too long: expected text of at most ${SECRET_BYTES_MAX} bytes, such as the output of "openssl rand -base64 32"`,
  );
}
