import { fieldOf, listIn, textIn } from '#proto/base/json.ts';
import { HBA_LINE, INCLUDE_LINE } from './statements.ts';

/* Judges the result of `inspectSql`. */

/** The files to which the node has added its line in vain. */
export interface FailedEdits {
  readonly hba: boolean;
  readonly config: boolean;
}

/** Before these releases of May 2025, commits did not wait just after a start. */
const FIXED_MINORS: Readonly<Record<number, number>> = { 15: 13, 16: 9, 17: 5 };
const IS_ON = /^(on|true|yes|1)$/i;
const IS_LOCAL = /^\s*(localhost|127\.[\d.]+|::1|)\s*$/;

export function settingIn(state: unknown, name: string): string {
  return textIn(fieldOf(state, 'settings'), name);
}

export function hasInclude(state: unknown): boolean {
  return listIn(state, 'entries').some((entry) => fieldOf(entry, 'isOwn') === true);
}

/** Returns why the log cannot be followed. */
export function obstacleIn(state: unknown, failed: FailedEdits): string | undefined {
  const setting = (name: string): string => settingIn(state, name);
  const is = (name: string): boolean => fieldOf(state, name) === true;
  const isUsedUp = (count: string, limit: string): boolean =>
    Number(fieldOf(state, count)) >= Number(setting(limit));
  if (is('isInRecovery'))
    return 'the server is a replica, or in recovery: promote it, or label the volume of its primary';
  if (textIn(state, 'ownRecords'))
    return `the extension ${textIn(state, 'ownRecords')} writes its own kind of log records, which Shoal cannot replay: remove the label, or the extension`;
  if (setting('wal_level') === 'minimal') return 'wal_level is minimal: set it to replica';
  if (
    setting('listen_addresses')
      .split(',')
      .every((address) => IS_LOCAL.test(address))
  )
    return `listen_addresses is ${setting('listen_addresses')}, so the follower cannot connect: set it to *`;
  if (!is('isSender') || (!is('isSlotActive') && isUsedUp('senders', 'max_wal_senders')))
    return `max_wal_senders is ${setting('max_wal_senders')}, and Shoal needs 2 of them: raise it`;
  if (!is('hasSlot') && isUsedUp('slots', 'max_replication_slots'))
    return `max_replication_slots is ${setting('max_replication_slots')}, and Shoal needs 1 of them: raise it`;
  if (textIn(state, 'hbaError'))
    return `${setting('hba_file')} has an error, so the server does not read it (${textIn(state, 'hbaError')}): correct it`;
  return failed.hba && !is('hasRule')
    ? `${setting('hba_file')} is read-only: begin it with the line "${HBA_LINE}"`
    : undefined;
}

/** Returns why commits cannot be made to wait for the follower, or why that would not keep them. */
export function claimObstacleIn(state: unknown, failed: FailedEdits): string | undefined {
  const version = Number(settingIn(state, 'server_version_num'));
  const [major, minor] = [Math.floor(version / 10_000), version % 10_000];
  const fixed = FIXED_MINORS[major] ?? 0;
  if (minor < fixed)
    return `PostgreSQL ${major}.${minor} may confirm commits without waiting: upgrade to ${major}.${fixed} or later`;
  if (textIn(state, 'configError'))
    return `the configuration has an error, so the server does not read it (${textIn(state, 'configError')}): correct it`;
  if (settingIn(state, 'fsync') !== 'on') return 'fsync is off: set it to on';
  if (failed.config && !hasInclude(state))
    return `${settingIn(state, 'config_file')} is read-only: end it with the line "${INCLUDE_LINE}"`;
  return commitObstacle(state) ?? standbyObstacle(state);
}

/** `remote_apply` would wait forever, and the other values do not wait for the follower's disk. */
function commitObstacle(state: unknown): string | undefined {
  const name = 'synchronous_commit';
  // A setting of the session's own role or database hides that of the server, and a file's comes into effect later.
  const configured = optionOf(state, name) ?? textIn(entriesOf(state, name).at(-1), 'value');
  const override = listIn(state, 'overrides').find((each) => !IS_ON.test(textIn(each, 'value')));
  if (override !== undefined) {
    const owners = ['role', 'database'].flatMap((kind) =>
      textIn(override, kind) ? `${kind} ${textIn(override, kind)}` : [],
    );
    return `${name} is ${textIn(override, 'value')} for ${owners.join(' in ') || 'all roles'}: reset it there`;
  }
  const value = [settingIn(state, name), configured || 'on'].find((each) => !IS_ON.test(each));
  return value === undefined ? undefined : `${name} is ${value}: set it to on`;
}

function standbyObstacle(state: unknown): string | undefined {
  const name = 'synchronous_standby_names';
  const remedy = 'remove it there. Shoal cannot wait for its follower beside other synchronous replicas';
  if (textIn(fieldOf(state, 'sources'), name) === 'command line')
    return `${name} is set on the command line: ${remedy}`;
  const entries = listIn(state, 'entries');
  const own = entries.findLastIndex((entry) => fieldOf(entry, 'isOwn') === true);
  // An empty value does no harm before Shoal's file.
  const other = entriesOf(state, name).find(
    (entry) => textIn(entry, 'value') !== '' || (own >= 0 && entries.indexOf(entry) > own),
  );
  if (other === undefined) return undefined;
  const file = textIn(other, 'file');
  return `${name} is set ${file.endsWith('/postgresql.auto.conf') ? 'by ALTER SYSTEM' : `in ${file}`}: ${remedy}`;
}

/** Returns the entries of the user's configuration files, in the order in which the server reads them. */
function entriesOf(state: unknown, name: string): unknown[] {
  return listIn(state, 'entries').filter(
    (entry) => textIn(entry, 'name') === name && fieldOf(entry, 'isOwn') !== true,
  );
}

/** postmaster.opts has each argument in double quotes. */
function optionOf(state: unknown, name: string): string | undefined {
  const pattern = new RegExp(`"(?:--|-c)?${name.replaceAll('_', '[-_]')}=([^"]*)"`, 'gi');
  return [...textIn(state, 'commandLine').matchAll(pattern)].at(-1)?.[1];
}
