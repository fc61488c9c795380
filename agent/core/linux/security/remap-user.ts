import { spawnSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { refused } from '#proto/base/errors.ts';
import { type IdMaps, type IdRange, subordinateIds } from './id-map.ts';

/** `--userns-remap default` uses the account `dockremap` and creates it if necessary. */
const DEFAULT = 'default';
const DEFAULT_USER = 'dockremap';
/** First host id and number of ids for a new account. */
const FIRST_ID = 100_000;
const ID_COUNT = 65_536;

/** A user or group. */
interface Account {
  readonly name: string;
  readonly id: number;
}

/** Access to the host's accounts. */
export interface AccountModules {
  /** Returns the content of a file in /etc; throws if it does not exist. */
  readonly read: (name: string) => string;
  /** Runs a program; throws if it fails. */
  readonly run: (command: readonly [string, ...string[]]) => void;
}

export const SYSTEM_ACCOUNTS: AccountModules = {
  read: (name) => readFileSync(join('/etc', name), 'utf8'),
  run: ([program, ...args]) => {
    const { status, stderr, error } = spawnSync(program, args, { encoding: 'utf8' });
    if (status !== 0) throw new Error(`${program}: ${error?.message ?? stderr.trim()}`);
  },
};

/**
 * Returns the id maps for `--userns-remap` (`default` or `user[:group]`, names or numbers) from /etc/subuid and
 * /etc/subgid. Undefined for root, which needs no mapping. Throws FAILED_PRECONDITION with dockerd's messages.
 */
export function remapFor(flag: string, modules: AccountModules): IdMaps | undefined {
  try {
    const { user, group } = accountsOf(flag, modules);
    if (user.name === 'root') return undefined;
    const names = [user.name, String(user.id)];
    const users = idsOf('subuid', names, modules);
    const groups = idsOf('subgid', [...names, group.name], modules);
    if (users.length === 0) throw new Error(noRanges('subuid', 'user', user.name));
    if (groups.length === 0) throw new Error(noRanges('subgid', 'group', group.name));
    return { users, groups };
  } catch (error) {
    throw refused((error as Error).message, { cause: error });
  }
}

function noRanges(file: string, kind: string, name: string): string {
  return `Can't create ID mappings: no ${file} ranges found for ${kind} "${name}"`;
}

function idsOf(file: 'subuid' | 'subgid', names: readonly string[], { read }: AccountModules): IdRange[] {
  return subordinateIds(read(file), `/etc/${file}`, names);
}

function accountsOf(flag: string, modules: AccountModules): { user: Account; group: Account } {
  const [userPart = '', groupPart, ...more] = flag.split(':');
  if (more.length > 0) throw new Error(`Invalid user/group specification in --userns-remap: "${flag}"`);
  const name = userPart === DEFAULT ? DEFAULT_USER : userPart;
  if (userPart === DEFAULT && find(name, 'passwd', modules) === undefined) addUser(name, modules);
  const user = find(name, 'passwd', modules);
  if (user === undefined) throw missing(name, 'Uid', 'passwd', 'uid');
  // Without a group, the user's name or number is used for the group too.
  const groupName = groupPart ?? name;
  const group = find(groupName, 'group', modules);
  if (group === undefined) throw missing(groupName, 'Gid', 'group', 'gid');
  return { user, group };
}

function missing(name: string, what: string, file: string, kind: string): Error {
  return isNumber(name)
    ? new Error(`${what} ${name} has no entry in /etc/${file}`)
    : new Error(`Error during ${kind} lookup for "${name}": no matching entries in ${file} file`);
}

function isNumber(text: string): boolean {
  return /^\d+$/.test(text);
}

function find(name: string, file: 'passwd' | 'group', { read }: AccountModules): Account | undefined {
  const accounts = read(file)
    .split('\n')
    .map((line) => line.split(':'))
    .map(([entry = '', , id = '']) => ({ name: entry, id: Number(id) }));
  return accounts.find((account) => (isNumber(name) ? account.id === Number(name) : account.name === name));
}

/** Creates a system user with a free id range, as dockerd does. */
function addUser(name: string, modules: AccountModules): void {
  try {
    const shape = ['--system', '--user-group', '--no-create-home', '--shell', '/bin/false'];
    modules.run(['useradd', ...shape, name]);
    for (const [file, option] of [
      ['subuid', '--add-subuids'],
      ['subgid', '--add-subgids'],
    ] as const) {
      const text = readAccountFile(file, modules);
      if (subordinateIds(text, `/etc/${file}`, [name]).length > 0) continue;
      const first = firstFree(text);
      modules.run(['usermod', option, `${first}-${first + ID_COUNT - 1}`, name]);
    }
  } catch (error) {
    throw new Error(`Error during "${name}" user creation: ${(error as Error).message}`, { cause: error });
  }
}

function readAccountFile(file: string, { read }: AccountModules): string {
  try {
    return read(file);
  } catch {
    return '';
  }
}

function firstFree(text: string): number {
  const usedRanges = text.split('\n').map((line) => line.split(':').slice(1).map(Number));
  const ends = usedRanges.map(([first = 0, count = 0]) => first + count);
  return Math.max(FIRST_ID, ...ends);
}
