/* The SQL of the data's node. Each text prints one line of JSON. */

export const ROLE = 'shoal_log';
export const SETTING_DIRECTORY = '/run/shoal-postgres';
export const SETTING_FILE = 'sync.conf';
const SETTING_PATH = `${SETTING_DIRECTORY}/${SETTING_FILE}`;
export const INCLUDE_LINE = `include_if_exists '${SETTING_PATH}'`;
export const HBA_LINE = `host replication ${ROLE} all scram-sha-256`;
export const SLOT_PATTERN = /^shoal_([a-z0-9]+)$/;

/** Names the slot, and the follower's connection. */
export function slotOf(chainId: string | undefined): string {
  return chainId === undefined ? '' : `shoal_${chainId}`;
}

function quoted(text: string): string {
  return `'${text.replaceAll("'", "''")}'`;
}

/** The first line is always there, so that pg_file_settings shows whether the server reads the file, and in which place. */
export function settingText(chainId: string | undefined): string {
  return `shoal.included = on\n${chainId === undefined ? '' : `synchronous_standby_names = ${quoted(slotOf(chainId))}\n`}`;
}

const OWN_SLOTS = `pg_replication_slots WHERE slot_type = 'physical' AND slot_name ~ '${SLOT_PATTERN.source}'`;
const END = `CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END`;
const ROLE_STATE = `(SELECT md5(concat(rolpassword, rolcanlogin, rolreplication, rolvaliduntil)) FROM pg_authid WHERE rolname = '${ROLE}')`;

/** A command that drops, renames or copies a database locks it, and then waits 5 s for the other sessions in it to end. */
const IS_IN_THE_WAY = `EXISTS (SELECT FROM pg_locks WHERE classid = 'pg_database'::regclass
  AND objid = (SELECT oid FROM pg_database WHERE datname = current_database()) AND mode IN ('ShareLock', 'AccessExclusiveLock'))`;

/** A follower whose disk has gone back in time may take its slot back to a segment that is deleted. `wal_status` does not show that. */
const HAS_SEGMENT = `CASE WHEN NOT active AND restart_lsn < ${END}
  THEN (pg_stat_file('pg_wal/' || pg_walfile_name(restart_lsn + 1), true)).size IS NOT NULL ELSE true END`;

export function progressSql(slot: string): string {
  return `SELECT jsonb_build_object(
    'position', ${END} - '0/0',
    'standbyNames', current_setting('synchronous_standby_names'),
    'mustEnd', ${IS_IN_THE_WAY} OR NOT EXISTS (SELECT FROM pg_stat_get_wal_senders() WHERE pid = pg_backend_pid()),
    'slot', (SELECT jsonb_build_object(
        'position', coalesce(flush_lsn, restart_lsn) - '0/0',
        'retainedBytes', CASE WHEN restart_lsn < (pg_control_checkpoint()).redo_lsn THEN ${END} - restart_lsn END,
        'isStreaming', state = 'streaming' AND flush_lsn IS NOT NULL,
        'isAwaited', sync_state = 'sync' AND flush_lsn IS NOT NULL)
      FROM pg_replication_slots LEFT JOIN pg_stat_get_wal_senders() ON pid = active_pid
      WHERE slot_name = ${quoted(slot)} AND restart_lsn IS NOT NULL AND wal_status <> 'lost' AND ${HAS_SEGMENT}))`;
}

const SETTINGS =
  `server_version_num port wal_level max_wal_senders max_replication_slots listen_addresses fsync
  synchronous_commit synchronous_standby_names config_file hba_file`.split(/\s+/);

export function inspectSql(slot: string): string {
  return `WITH files AS MATERIALIZED (SELECT * FROM pg_file_settings), rules AS MATERIALIZED (SELECT * FROM pg_hba_file_rules),
    tablespaces AS (SELECT pg_tablespace_location(oid) AS path FROM pg_tablespace WHERE pg_tablespace_location(oid) LIKE '/%')
  SELECT jsonb_build_object(
    'settings', (SELECT jsonb_object_agg(name, setting) FROM pg_settings WHERE name IN (${SETTINGS.map(quoted)})),
    'sources', (SELECT jsonb_object_agg(name, source) FROM pg_settings WHERE name LIKE 'synchronous%'),
    'commandLine', pg_read_file('postmaster.opts'),
    'entries', (SELECT jsonb_agg(jsonb_build_object('name', lower(name), 'value', setting, 'file', sourcefile,
        'isOwn', sourcefile = '${SETTING_PATH}') ORDER BY seqno)
      FROM files WHERE lower(name) IN ('synchronous_commit', 'synchronous_standby_names') OR sourcefile = '${SETTING_PATH}'),
    'overrides', (SELECT jsonb_agg(jsonb_build_object('role', rolname, 'database', datname, 'value', split_part(entry, '=', 2)) ORDER BY rolname, datname)
      FROM pg_db_role_setting LEFT JOIN pg_roles r ON r.oid = setrole LEFT JOIN pg_database d ON d.oid = setdatabase, unnest(setconfig) entry
      WHERE entry ILIKE 'synchronous_commit=%'),
    'configError', (SELECT min(concat(error, ' in ', sourcefile, ', line ', sourceline)) FILTER (WHERE error IS NOT NULL)
      FROM files HAVING NOT bool_or(applied)),
    'hbaError', (SELECT min(concat(error, ' in line ', line_number)) FROM rules WHERE error IS NOT NULL),
    'hasRule', EXISTS (SELECT FROM rules WHERE type LIKE 'host%' AND 'replication' = ANY (database) AND '${ROLE}' = ANY (user_name)),
    'role', ${ROLE_STATE},
    'isInRecovery', pg_is_in_recovery(),
    'ownRecords', (SELECT min(rm_name) FROM pg_get_wal_resource_managers() WHERE NOT rm_builtin),
    'isSender', EXISTS (SELECT FROM pg_stat_get_wal_senders() WHERE pid = pg_backend_pid()),
    'senders', (SELECT count(*) FROM pg_stat_get_wal_senders()),
    'slots', (SELECT count(*) FROM pg_replication_slots),
    'hasSlot', EXISTS (SELECT FROM ${OWN_SLOTS} AND slot_name = ${quoted(slot)}),
    'isSlotActive', EXISTS (SELECT FROM ${OWN_SLOTS} AND slot_name = ${quoted(slot)} AND active),
    'hasOtherSlots', EXISTS (SELECT FROM ${OWN_SLOTS} AND slot_name <> ${quoted(slot)}),
    'tablespaces', (SELECT jsonb_agg(path) FROM tablespaces),
    'fingerprint', md5(concat(
      (SELECT string_agg(concat(name, '=', setting), ' ' ORDER BY seqno) FROM files WHERE sourcefile <> '${SETTING_PATH}'),
      (SELECT string_agg(path, ' ' ORDER BY path) FROM tablespaces),
      md5(pg_read_binary_file(current_setting('hba_file'))),
      md5(pg_read_binary_file(current_setting('ident_file'), 0, 1000000, true)))))`;
}

export const RELOAD_SQL = 'SELECT to_jsonb(pg_reload_conf())';

/** The commit must not wait for the follower, which may need it to connect. */
function transaction(body: string): string {
  return `DO $shoal$ BEGIN SET LOCAL synchronous_commit = local; ${body}; END $shoal$`;
}

/** Prints the state of the role. */
export function roleSql(password: string): string {
  const create = `IF to_regrole('${ROLE}') IS NULL THEN CREATE ROLE ${ROLE}; END IF`;
  const alter = `ALTER ROLE ${ROLE} LOGIN REPLICATION VALID UNTIL 'infinity' PASSWORD ${quoted(password)}`;
  return `${transaction(`${create}; ${alter}`)}; SELECT to_jsonb(${ROLE_STATE})`;
}

/** A replica's role belongs to its primary. */
export const DROP_ROLE_SQL = `${transaction(`IF NOT pg_is_in_recovery() THEN DROP ROLE IF EXISTS ${ROLE}; END IF`)}; ${RELOAD_SQL}`;

export function addSlotSql(slot: string): string {
  return `SELECT to_jsonb(slot_name) FROM pg_create_physical_replication_slot(${quoted(slot)}, true)`;
}

/** The follower may connect again between the end of its sender and the drop. */
export function dropSlotsSql(kept: string): string {
  const slots = `${OWN_SLOTS} AND slot_name <> ${quoted(kept)}`;
  return `${transaction(`WHILE EXISTS (SELECT FROM ${slots}) LOOP BEGIN
      PERFORM pg_terminate_backend(active_pid) FROM ${slots} AND active;
      PERFORM pg_drop_replication_slot(slot_name) FROM ${slots};
    EXCEPTION WHEN object_in_use THEN PERFORM pg_sleep(0.01);
    END; END LOOP`)}; SELECT 'true'`;
}

/**
 * For a new connection. If that has the setting, the postmaster has told the checkpointer, which is the process that
 * switches waiting on. It has done so before it begins a checkpoint.
 */
export const BARRIER_SQL = `SELECT current_setting('synchronous_standby_names') AS names \\gset
CHECKPOINT; SELECT jsonb_build_object('standbyNames', :'names'::text, 'position', ${END} - '0/0')`;
