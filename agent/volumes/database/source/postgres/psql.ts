import { maybeParseJson } from '#proto/base/json.ts';
import {
  linesOf,
  type ProgramOpts,
  runToEnd,
  type StartProgram,
  script,
  type TaskProgram,
  textOf,
  wordsOf,
} from '../task-programs.ts';

/** How to reach a server that is ready, from within its task. */
export interface Login extends Required<ProgramOpts> {
  /** Without symbolic links. */
  readonly dataPath: string;
  readonly logPath: string;
}

/** Older followers cannot ask a slot for its position, and would begin with a gap. */
const MAJOR_MIN = 15;

/*
 * postmaster.pid has the port, the socket's directory, the first TCP address and the state in its lines 4, 5, 6 and 8
 * (src/include/utils/pidfile.h). The temporary server of the official entrypoint has no TCP address.
 */
const LOCATE = `
command -v psql >/dev/null || { echo 'its image has no psql in PATH' >&2; exit 1; }
[ -n "$PGDATA" ] || { echo 'set the variable PGDATA to its data directory' >&2; exit 1; }
[ -d "$PGDATA" ] || exit 0
cd -P "$PGDATA" || exit 1
[ -f postmaster.pid ] || exit 0
{ read -r _; read -r _; read -r _; read -r port; read -r socket; read -r address; read -r _; read -r state; } <postmaster.pid
case $state in ready | standby) [ -n "$address" ] || exit 0 ;; *) exit 0 ;; esac
[ -z "$POSTGRES_USER_FILE" ] || POSTGRES_USER=$(cat "$POSTGRES_USER_FILE")
[ -z "$POSTGRES_PASSWORD_FILE" ] || POSTGRES_PASSWORD=$(cat "$POSTGRES_PASSWORD_FILE")
printf '%s\\0' "$(cat PG_VERSION)" "$(stat -c %u:%g .)" "$PWD" "$(cd -P pg_wal && pwd)" "$port" \\
  "\${socket:-127.0.0.1}" "\${POSTGRES_USER:-postgres}" "$POSTGRES_PASSWORD"`;

/** The user's defaults must not end, log or redirect Shoal's statements, one of which has a password. */
const SESSION_SETTINGS = [
  'search_path=pg_catalog',
  'statement_timeout=0',
  'lock_timeout=0',
  'idle_session_timeout=0',
  'default_transaction_read_only=off',
  'standard_conforming_strings=on',
  'client_min_messages=error',
  'password_encryption=scram-sha-256',
  'jit=off',
  'log_statement=none',
  'log_duration=off',
  'log_min_duration_statement=-1',
  'log_min_duration_sample=-1',
  'log_transaction_sample_rate=0',
  'log_min_error_statement=panic',
  'pg_stat_statements.track=none',
];

/**
 * Connects in the first way that works. The user may have dropped the database `postgres`. If all fail, the errors of
 * the last attempt are printed.
 */
const PSQL = `
unset PGSERVICE PGHOSTADDR PGTARGETSESSIONATTRS PGSSLMODE
for database in "$@"; do
  errors=$(psql -Xw -d "$database" -c '' 2>&1 </dev/null) && exec psql -XwqAt -v ON_ERROR_STOP=1 -v VERBOSITY=terse -d "$database"
done
echo "$errors" >&2
exit 1`;

const ORDINARY = ['dbname=postgres', 'dbname=template1'];
/** A WAL sender runs SQL too. A smart shutdown does not wait for it, and `max_connections` does not count it. */
const AS_SENDER = ORDINARY.map((database) => `${database} replication=database`);

/** Returns undefined unless the real server is ready. */
export async function findLogin(start: StartProgram, signal: AbortSignal): Promise<Login | undefined> {
  const { exitCode, out, err } = await runToEnd(start(script(LOCATE), {}, signal));
  if (exitCode !== 0) throw new Error(`cannot find PostgreSQL in the server's task: ${wordsOf(err)}`);
  if (out === '') return undefined;
  const [major, user = '', dataPath = '', logPath = '', port, host, role, password] = out.split('\0');
  if (!(Number(major) >= MAJOR_MIN))
    throw new Error(`PostgreSQL ${wordsOf(major ?? '')} is too old: upgrade to ${MAJOR_MIN} or later`);
  // An empty user would be the task's.
  if (!/^\d+:\d+$/.test(user)) throw new Error(`cannot read the owner of PGDATA: ${wordsOf(err)}`);
  const variables = {
    ...{ PGHOST: host, PGPORT: port, PGUSER: role, PGAPPNAME: 'shoal', PGCLIENTENCODING: 'UTF8' },
    // Nothing else ends an attempt that Shoal has given up.
    PGCONNECT_TIMEOUT: 30,
    ...(password && { PGPASSWORD: password }),
    PGOPTIONS: SESSION_SETTINGS.map((setting) => `-c ${setting}`).join(' '),
  };
  return { user, dataPath, logPath, env: Object.entries(variables).map((entry) => entry.join('=')) };
}

/** One psql in the server's task. It ends at the first error, and with its input, so also with the daemon. */
export class Psql implements Disposable {
  readonly #program: TaskProgram;
  readonly #lines: AsyncGenerator<string, undefined>;
  readonly #errors: Promise<string>;

  private constructor(program: TaskProgram) {
    this.#program = program;
    this.#lines = linesOf(program.stdout);
    this.#errors = textOf(program.stderr);
    program.stdin.on('error', () => undefined);
  }

  static async open(
    start: StartProgram,
    login: Login,
    use: 'lasting' | 'brief',
    signal: AbortSignal,
  ): Promise<Psql> {
    const databases = use === 'lasting' ? [...AS_SENDER, ...ORDINARY] : ORDINARY;
    return new Psql(await start(script(PSQL, ...databases), login, signal));
  }

  /** Runs statements that together print one line of JSON, and returns its value. */
  async ask(sql: string): Promise<unknown> {
    this.#program.stdin.write(`${sql};\n`);
    const { value } = await this.#lines.next();
    if (value !== undefined) return maybeParseJson(value);
    throw new Error(
      `psql has failed in the server's task (${wordsOf(await this.#errors)}). It needs the superuser of POSTGRES_USER and POSTGRES_PASSWORD on the Unix socket`,
    );
  }

  [Symbol.dispose](): void {
    this.#program.stdin.destroy();
  }
}
