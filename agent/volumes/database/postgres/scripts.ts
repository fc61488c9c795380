import { ROLE, slotOf } from '../source/postgres/statements.ts';

/* The shell scripts that run in the server's image. They need only the programs of Debian's and Alpine's base systems. */

/** Where the containers have the log. */
export const LOG_PATH = '/shoal-log';
/** Times and messages must not depend on the image. */
export const ENVIRONMENT = ['LC_ALL=C', 'LANGUAGE=', 'TZ=UTC', 'HOME=/tmp'];

/**
 * pg_receivewal ends if its first connection fails, and otherwise retries only after 5 seconds. It refuses a file whose
 * filling with zeros was interrupted, but accepts an empty one.
 */
const FOLLOW = `
while :; do
  pg_receivewal "$@"
  for file in ${LOG_PATH}/*.partial; do
    [ ! -s "$file" ] || [ "$(tr -d '\\000' <"$file" 2>/dev/null | head -c 1 | wc -c)" -gt 0 ] || true >"$file"
  done
  sleep 0.5
done`;

/** Both ends give up a silent connection after 5 seconds. The server's limit keeps a frozen follower from blocking its shutdown. */
export function followCommand(chainId: string, address: string, port: number): string[] {
  const connection = [
    `host=${address} port=${port} user=${ROLE} application_name=${slotOf(chainId)}`,
    'connect_timeout=4 tcp_user_timeout=5000 keepalives_idle=2 keepalives_interval=1 keepalives_count=3',
    "options='-c wal_sender_timeout=5s'",
  ];
  const options = ['--synchronous', '--no-loop', '--no-password', '--status-interval=1'];
  const places = [`--slot=${slotOf(chainId)}`, `--directory=${LOG_PATH}`, `--dbname=${connection.join(' ')}`];
  return shell(FOLLOW, ...options, ...places);
}

/** Prints the server's position, that up to which the follower has synced its files, and the size of a segment. */
export function positionsCommand(chainId: string, address: string, port: number): string[] {
  // A busy server is slow to admit a client, and without a reply the range that can be restored does not grow.
  const connection = `host=${address} port=${port} user=${ROLE} replication=true connect_timeout=15`;
  const commands = ['IDENTIFY_SYSTEM', `READ_REPLICATION_SLOT ${slotOf(chainId)}`, 'SHOW wal_segment_size'];
  return ['psql', '-XAtw', ...commands.map((command) => `--command=${command}`), connection];
}

/** Arguments: directory, start position, first and last segment, target time. Without a last segment, pg_waldump waits 5 s for more. */
const WALK = `
walk() {
  { pg_waldump -p "$1" -s "$2" "$3" "$4" 2>/tmp/errors; echo "exit $?"; } | awk -v limit="$5" '
    $1 != "rmgr:" { if ($1 == "exit") code = $2; next }
    first == "" { first = substr($0, 1, 200) }
    $2 == "Transaction" && match($0, /, desc: COMMIT(_PREPARED [0-9]+:)? /) {
      at = substr($0, RSTART + RLENGTH, 26)
      if (limit != "" && at > limit) { later = substr($0, 1, 200); exit }
      committed = at
    }
    { last = $0 }
    END { printf "first %s\\nlast %s\\nlater %s\\ncommitted %s\\nexit %s\\n", first, substr(last, 1, 200), later, committed, code }'
  echo "error $(head -n 1 /tmp/errors)"
}`;

/** PostgreSQL's programs know a segment only by its final name. `$1` is the last segment that they may read. */
const LINK = `
mkdir /tmp/log && ln -s ${LOG_PATH}/0* /tmp/log/ || exit
[ -e "/tmp/log/$1" ] || mv "/tmp/log/$1.partial" "/tmp/log/$1" || exit`;

export function controlCommand(dataPath: string): string[] {
  return ['pg_controldata', dataPath];
}

/** Prints the copy's control data, and walks its own log from its redo position on. */
export function copyWalkCommand(dataPath: string, until: string): string[] {
  const script = `${WALK}
cd "$1" && pg_controldata . >/tmp/control && cat /tmp/control || exit
[ ! -e recovery.signal ] || echo recovery.signal
redo=$(awk '/REDO location/ { print $NF }' /tmp/control)
first=$(awk '/REDO WAL file/ { print $NF }' /tmp/control)
last=$(ls pg_wal/ | grep -E "^$(echo "$first" | cut -c 1-8)[0-9A-F]{16}$" | tail -n 1)
walk pg_wal/ "$redo" "$first" "$last" "$2"`;
  return shell(script, dataPath, until);
}

export function logWalkCommand(from: string, first: string, last: string, until: string): string[] {
  return shell(`${WALK}${LINK}\nwalk /tmp/log "$2" "$3" "$1" "$4"`, last, from, first, until);
}

export interface Recovery {
  readonly dataPath: string;
  readonly lastSegment: string;
  readonly segmentBytes: number;
  readonly target: string;
  readonly isInclusive: boolean;
}

/**
 * The server's own configuration may need files, secrets and memory that this container lacks, and may have changed since the
 * copy. These values suit every log. They also override postgresql.auto.conf, which is read in any case.
 */
const SETTINGS = {
  config_file: '/dev/null',
  hot_standby: 'off',
  // With less, the server would refuse or delete what the database has.
  wal_level: 'logical',
  max_wal_senders: '1',
  max_replication_slots: '1000',
  max_prepared_transactions: '2000',
  track_commit_timestamp: 'on',
  // Keeps the segments that the user's own archive command has yet to get.
  archive_mode: 'on',
  shared_preload_libraries: '',
  session_preload_libraries: '',
  shared_buffers: '128MB',
  huge_pages: 'off',
  dynamic_shared_memory_type: 'sysv',
  fsync: 'on',
  recovery_init_sync_method: 'syncfs',
  log_destination: 'stderr',
  log_min_messages: 'warning',
  log_line_prefix: '',
  lc_messages: 'C',
  restore_command: 'test -e /tmp/log/%f && cp /tmp/log/%f %p',
  archive_cleanup_command: '',
  recovery_end_command: '',
  recovery_min_apply_delay: '0',
  recovery_target: '',
  recovery_target_name: '',
  recovery_target_time: '',
  recovery_target_xid: '',
  recovery_target_timeline: 'current',
  recovery_target_action: 'promote',
};

/** With a target, a segment that cannot be read fails the recovery instead of ending it. No user can drop template0 by accident. */
export function recoverCommand({
  dataPath,
  lastSegment,
  segmentBytes,
  target,
  isInclusive,
}: Recovery): string[] {
  const settings = {
    ...SETTINGS,
    data_directory: dataPath,
    min_wal_size: `${(2 * segmentBytes) / 2 ** 20}MB`,
    max_wal_size: `${(64 * segmentBytes) / 2 ** 20}MB`,
    recovery_target_lsn: target,
    recovery_target_inclusive: String(isInclusive),
  };
  const script = `${LINK}
cd "$2" && rm -f postmaster.pid && true >recovery.signal && sync . && shift 2 || exit
[ "$(cat PG_VERSION)" -lt 18 ] || set -- "$@" -c max_active_replication_origins=1000
postgres --single -D . "$@" template0 </dev/null`;
  const options = Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
  return shell(script, lastSegment, dataPath, ...options);
}

function shell(script: string, ...args: string[]): string[] {
  return ['sh', '-c', script, 'sh', ...args];
}
