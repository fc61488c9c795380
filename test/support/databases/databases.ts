import { execFile } from 'node:child_process';
import { existsSync, readdirSync } from 'node:fs';
import { connect } from 'node:net';
import { join } from 'node:path';
import { promisify } from 'node:util';

/** The published port of a database. */
export interface Endpoint {
  readonly host: string;
  readonly port: number;
}

/** A real database with a ledger of numbers. Its service keeps all data in /data, and listens on DATABASE_PORT. */
export interface Database {
  readonly name: string;
  /** Files of this machine that its image needs, without their libraries. */
  readonly files: readonly string[];
  /** The shell script of its task. As official images do, it starts afresh if the volume is empty. */
  readonly script: string;
  readonly stopSignal: string;
  /** Creates the ledger and the data for `load`. */
  prepare(at: Endpoint): Promise<unknown>;
  /** Commits each number in a transaction of its own, and returns those that the database has confirmed. Never fails. */
  commit(at: Endpoint, numbers: readonly number[]): Promise<number[]>;
  /** Rewrites other data for a moment. Fails if the database does not answer. */
  load(at: Endpoint): Promise<unknown>;
  /** Returns the numbers in the ledger. */
  read(at: Endpoint): Promise<number[]>;
  /** Returns what the database's own checks find wrong; empty if nothing. */
  damage(at: Endpoint): Promise<string>;
}

export const DATABASE_PORT = 5000;
/** A write to a task that has stopped may never be answered. */
const WRITE_MS_MAX = 5_000;
const LOAD_MS_MAX = 20_000;
const READ_MS_MAX = 120_000;

function numbersIn(output: string): number[] {
  // The last line may be cut off.
  const lines = output.split(/\r?\n/).slice(0, -1);
  return lines.filter((line) => /^\d+$/.test(line)).map(Number);
}

/** Sends lines on a new connection, and returns the answer until the server closes it, also after a failure. */
function exchange(at: Endpoint, lines: readonly string[], timeoutMs: number): Promise<string> {
  return new Promise((resolve) => {
    let output = '';
    const socket = connect(at).setEncoding('utf8');
    socket.setTimeout(timeoutMs, () => socket.destroy());
    socket.on('data', (text: string) => (output += text)).on('error', () => undefined);
    socket.on('close', () => resolve(output)).write(`${lines.join('\n')}\n`);
  });
}

/** Returns the output before `mark`. Throws if the mark is missing, because the answer is then incomplete. */
function before(mark: string, output: string): string {
  if (!output.includes(mark)) throw new Error(`the database answered ${JSON.stringify(output.slice(-300))}`);
  return output.slice(0, output.indexOf(mark));
}

function postgresVersion(): string {
  const versions = existsSync('/usr/lib/postgresql') ? readdirSync('/usr/lib/postgresql') : [];
  const version = versions.findLast((one) => existsSync(`/usr/lib/postgresql/${one}/bin/postgres`));
  if (version === undefined) throw new Error('PostgreSQL is missing: deploy/setup --test installs it');
  return version;
}

const POSTGRES_VERSION = postgresVersion();
export const POSTGRES_BIN = `/usr/lib/postgresql/${POSTGRES_VERSION}/bin`;

/** Runs a client program of PostgreSQL. The error of a failed one has the fields `stdout` and `stderr`. */
async function runClient(
  at: Endpoint,
  program: string,
  args: string[],
  timeout = READ_MS_MAX,
): Promise<string> {
  const env = { PGHOST: at.host, PGPORT: String(at.port), PGUSER: 'postgres', PGDATABASE: 'postgres' };
  const opts = { env, timeout, killSignal: 'SIGKILL', maxBuffer: 2 ** 28 } as const;
  return (await promisify(execFile)(join(POSTGRES_BIN, program), args, opts)).stdout;
}

function psql(at: Endpoint, commands: readonly string[], timeoutMs?: number): Promise<string> {
  const args = ['-XqAt', '-v', 'ON_ERROR_STOP=1', ...commands.flatMap((command) => ['-c', command])];
  return runClient(at, 'psql', args, timeoutMs);
}

/** pgbench adds the same amount to an account, a teller and a branch in each transaction. */
const UNBALANCED = `SELECT 'the balances of pgbench differ' WHERE
  (SELECT sum(abalance) FROM pgbench_accounts) <> (SELECT sum(bbalance) FROM pgbench_branches) OR
  (SELECT sum(tbalance) FROM pgbench_tellers) <> (SELECT sum(bbalance) FROM pgbench_branches)`;

export const POSTGRES: Database = {
  name: 'postgres',
  files: [
    ...['postgres', 'initdb', 'pg_dump', 'psql'].map((name) => join(POSTGRES_BIN, name)),
    ...['plpgsql', 'dict_snowball', 'amcheck'].map((name) => join(POSTGRES_BIN, `../lib/${name}.so`)),
    ...['extension', 'timezonesets', 'tsearch_data'].map(
      (name) => `/usr/share/postgresql/${POSTGRES_VERSION}/${name}`,
    ),
    ...readdirSync(`/usr/share/postgresql/${POSTGRES_VERSION}`)
      .filter((name) => name.includes('.'))
      .map((name) => `/usr/share/postgresql/${POSTGRES_VERSION}/${name}`),
    '/usr/share/zoneinfo/UTC',
  ],
  script: `set -e
if [ ! -d "$PGDATA" ]; then
  initdb --auth trust --data-checksums --no-locale --wal-segsize 1 "$PGDATA"
  echo 'host all all all trust' >>"$PGDATA/pg_hba.conf"
fi
exec postgres -h 0.0.0.0 -k /data -c jit=off -c shared_buffers=16MB -c max_wal_size=8MB -c min_wal_size=2MB`,
  stopSignal: 'SIGINT',
  async prepare(at) {
    await psql(at, ['CREATE TABLE IF NOT EXISTS ledger (n integer PRIMARY KEY)']);
    await runClient(at, 'pgbench', ['--initialize', '--quiet']);
  },
  async commit(at, numbers) {
    const commands = numbers.flatMap((n) => [`INSERT INTO ledger VALUES (${n})`, `SELECT ${n}`]);
    const output = psql(at, commands, WRITE_MS_MAX);
    return numbersIn(await output.catch((error: unknown) => (error as { stdout?: string }).stdout ?? ''));
  },
  load: (at) => runClient(at, 'pgbench', ['--no-vacuum', '--client=2', '--rate=50', '--time=2'], LOAD_MS_MAX),
  read: async (at) => numbersIn(await psql(at, ['SELECT n FROM ledger'])),
  async damage(at) {
    const checks = ['--install-missing', '--heapallindexed', '--parent-check'];
    return (await runClient(at, 'pg_amcheck', checks)) + (await psql(at, [UNBALANCED]));
  },
};

function sqlite(at: Endpoint, statements: readonly string[], timeoutMs = READ_MS_MAX): Promise<string> {
  const settings = ['.timeout 60000', '.output /dev/null', 'PRAGMA mmap_size = 100000000;', '.output'];
  return exchange(
    at,
    [...settings, 'PRAGMA synchronous = FULL;', ...statements, '.print end', '.quit'],
    timeoutMs,
  );
}

/** Each connection is a shell of SQLite. One more stays open, so that the last writes are only in the write-ahead log. */
export const SQLITE: Database = {
  name: 'sqlite',
  files: ['/usr/bin/sqlite3'],
  script: `set -e
sqlite3 /data/db 'PRAGMA journal_mode = WAL'
{ echo '.timeout 60000'; echo '.tables'; sleep 1000000; } | sqlite3 /data/db &
exec nc -ll -p ${DATABASE_PORT} -e /usr/bin/sqlite3 -bail /data/db`,
  stopSignal: 'SIGKILL',
  async prepare(at) {
    const tables = ['ledger (n INTEGER PRIMARY KEY)', 'pages (id INTEGER PRIMARY KEY, bytes BLOB)'];
    return before(
      'end',
      await sqlite(
        at,
        tables.map((table) => `CREATE TABLE IF NOT EXISTS ${table};`),
      ),
    );
  },
  async commit(at, numbers) {
    const statements = numbers.map((n) => `INSERT INTO ledger VALUES (${n}); SELECT ${n};`);
    return numbersIn(await sqlite(at, statements, WRITE_MS_MAX));
  },
  load: async (at) =>
    before(
      'end',
      await sqlite(at, ['REPLACE INTO pages VALUES (random() % 50, randomblob(50000));'], LOAD_MS_MAX),
    ),
  read: async (at) => numbersIn(before('end', await sqlite(at, ['SELECT n FROM ledger;']))),
  damage: async (at) => before('end', await sqlite(at, ['PRAGMA integrity_check;'])).replace(/^ok\n/, ''),
};

async function askRedis(at: Endpoint, command: string, timeoutMs = READ_MS_MAX): Promise<string> {
  const output = before('+OK', await exchange(at, [command, 'QUIT'], timeoutMs));
  if (output.startsWith('-')) throw new Error(output);
  return output;
}

/** Rewrites its append-only file often, and does not start if that file is damaged. */
export const REDIS: Database = {
  name: 'redis',
  files: ['/usr/bin/redis-check-rdb'],
  // Debian's redis-server is a link to this program, which acts by the name that it is called with.
  script: `ln -sf /usr/bin/redis-check-rdb /tmp/redis-server
exec /tmp/redis-server --port ${DATABASE_PORT} --protected-mode no --dir /data --save '' \\
  --appendonly yes --appendfsync always --aof-load-truncated no --auto-aof-rewrite-min-size 50kb`,
  stopSignal: 'SIGTERM',
  prepare: (at) => askRedis(at, 'PING'),
  async commit(at, numbers) {
    const commands = numbers.map((n) => `EVAL "redis.call('sadd', 'ledger', ARGV[1]) return ARGV[1]" 0 ${n}`);
    return numbersIn(await exchange(at, [...commands, 'QUIT'], WRITE_MS_MAX));
  },
  load: (at) => askRedis(at, `GETSET page ${'x'.repeat(5_000)}`, LOAD_MS_MAX),
  read: async (at) => numbersIn(await askRedis(at, 'SMEMBERS ledger')),
  damage: async (at) => /aof_last_\w+_status:err/.exec(await askRedis(at, 'INFO persistence'))?.[0] ?? '',
};
