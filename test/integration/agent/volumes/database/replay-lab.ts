import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, openSync, readdirSync, readFileSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { programRunner } from '#agent/volumes/database/helper-containers.ts';
import type { LogDriver, RunProgram } from '#agent/volumes/database/log-driver.ts';
import { postgresDriver } from '#agent/volumes/database/postgres/driver.ts';
import { mountsOf } from '#agent/volumes/database/replay/copy-paths.ts';
import type { ReplayJob } from '#agent/volumes/database/replay/replay-log.ts';
import type { PostgresBuild } from '#test/support/databases/postgres-images.ts';
import { PostgresLab } from './source-lab.ts';

const OWNER = { uid: 4_321, gid: 4_321 };

/**
 * Leaves copies and logs of one database in /out, with the number of rows after each step. Its log is on a second volume, its
 * owner is unknown to the image, and its configuration would stop a recovery early or not at all.
 */
const HISTORY = `
set -e
export PGHOST=/tmp PGDATABASE=postgres
sql() { psql -XAtq -v ON_ERROR_STOP=1 -c "$1"; }
add() { sql "INSERT INTO t (p) SELECT repeat('x', 200) FROM generate_series(1, $1)"; }
mark() { sleep 0.01; sql 'SELECT ceil(extract(epoch FROM clock_timestamp()) * 1000)' >/out/$1.time; sleep 0.01; }
start() {
  pg_ctl -w -t 300 -o '-k /tmp -h "" -c max_prepared_transactions=5 -c wal_level=logical -c track_commit_timestamp=on' start >/dev/null
}
follow() { pg_receivewal --synchronous --no-loop -S shoal_a -d application_name=shoal_a -D /out/log 2>/dev/null & }
keep() { mkdir /out/$1; cp -a "$VOLUME/." /out/$1/data; cp -a /wal /out/$1/wal; }
family() { pid=$(head -n 1 "$PGDATA/postmaster.pid"); echo $pid $(grep -l "^PPid:.$pid$" /proc/[0-9]*/status 2>/dev/null | cut -d/ -f3); }
paused() { pids=$(family); kill -STOP $pids 2>/dev/null || true; keep $1; kill -CONT $pids 2>/dev/null || true; }

initdb -N -A trust --no-locale --wal-segsize=1 --waldir=/wal/files >/dev/null
printf '%s\\n' 'fsync = off' 'autovacuum = off' 'shared_buffers = 8MB' 'min_wal_size = 2MB' >>"$PGDATA/postgresql.conf"
mkdir /out/log
start
sql "SELECT pg_create_physical_replication_slot('shoal_a', true), pg_create_physical_replication_slot('theirs', true)" >/dev/null
sql 'CREATE TABLE t (n serial, p text)'
sql "ALTER SYSTEM SET synchronous_standby_names = shoal_a"
sql "ALTER SYSTEM SET recovery_target_time = '2001-01-01'"
pg_ctl -w -t 300 stop >/dev/null; keep stopped
start; follow
add 1000; mark early; add 1000; paused copy
add 5000; sql "BEGIN; INSERT INTO t (p) VALUES ('prepared'); PREPARE TRANSACTION 'open'"; mark middle
add 5000; sql 'SELECT pg_switch_wal()' >/dev/null; add 10; cp -a /out/log /out/short
add 10; paused newer; add 10; add 10; mark late
kill -KILL $!; pg_ctl -m immediate stop >/dev/null`;

export const ROWS = { copy: 2_000, middle: 7_000, newer: 12_020, all: 12_040 };

/** The driver of PostgreSQL on a real engine, with the files of one history. */
export class ReplayLab implements AsyncDisposable {
  readonly driver: LogDriver;
  readonly run: RunProgram;
  readonly #lab: PostgresLab;
  readonly #out: string;
  #count = 0;

  private constructor(lab: PostgresLab) {
    const run = programRunner({ engine: lab.engine.engine, images: { ensure: () => Promise.resolve() } });
    const path = `PATH=/usr/bin:/bin:/usr/lib/postgresql/${lab.image.name.split(':')[1]}/bin`;
    this.run = (program, ...rest) => run({ ...program, env: [...program.env, path] }, ...rest);
    this.driver = postgresDriver(this.run);
    this.#lab = lab;
    this.#out = join(lab.engine.folder, 'out');
  }

  static async open(build: PostgresBuild): Promise<ReplayLab> {
    const lab = new ReplayLab(await PostgresLab.open(build));
    const first = join(lab.#lab.engine.folder, 'first');
    for (const path of [lab.#out, join(first, 'data'), join(first, 'wal')]) {
      mkdirSync(path, { recursive: true });
      execFileSync('chown', [`${OWNER.uid}:${OWNER.gid}`, path]);
    }
    await lab.#shell(lab.#jobIn(first), HISTORY);
    return lab;
  }

  get helpers(): number {
    return this.#lab.engine.engine.modules.containers.size;
  }

  timeOf(mark: 'early' | 'middle' | 'late'): number {
    return Number(readFileSync(join(this.#out, `${mark}.time`), 'utf8'));
  }

  /** Returns a job with files of its own. */
  job(copy: 'stopped' | 'copy' | 'newer', log: 'log' | 'short' = 'log'): ReplayJob {
    const folder = join(this.#lab.engine.folder, `job-${++this.#count}`);
    execFileSync('cp', ['-a', join(this.#out, copy), folder]);
    execFileSync('cp', ['-a', join(this.#out, log), join(folder, 'log')]);
    return this.#jobIn(folder);
  }

  /** Starts the database as its service would, and returns the values of a query. */
  async query(job: ReplayJob, sql = 'SELECT count(*) FROM t'): Promise<string> {
    const options = '-c max_prepared_transactions=5 -c wal_level=logical -c track_commit_timestamp=on';
    const script = `rm -f "$PGDATA/postmaster.pid"; echo "$1" | postgres --single ${options} postgres`;
    const out = await this.#shell(job, script, sql);
    return Array.from(out.matchAll(/ = "([^"]*)"/g), ([, value]) => value).join(' ');
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#lab[Symbol.asyncDispose]();
  }

  #jobIn(folder: string): ReplayJob {
    const { name, volumePath, dataPath } = this.#lab.image;
    const mounts = [
      { volume: 'data', target: volumePath },
      { volume: 'wal', target: '/wal' },
    ];
    return {
      server: { image: { image: name }, mounts },
      folders: new Map(mounts.map(({ volume }) => [volume, join(folder, volume)])),
      dataPath,
      logPath: join(folder, 'log'),
      checksTail: true,
      signal: new AbortController().signal,
    };
  }

  async #shell(job: ReplayJob, script: string, ...args: string[]): Promise<string> {
    const program = {
      image: job.server.image,
      argv: ['sh', '-c', script, 'sh', ...args],
      env: [`PGDATA=${job.dataPath}`, `VOLUME=${this.#lab.image.volumePath}`],
      user: OWNER,
      folders: [...mountsOf(job, true), { source: this.#out, destination: '/out', isWritable: true }],
    };
    const { exitCode, out, err } = await this.run(program, job.signal);
    if (exitCode !== 0) throw new Error(`exit code ${exitCode}: ${err}`);
    return out;
  }
}

/** Returns the path of a segment, counted from the log's end. */
export function segmentOf({ logPath }: ReplayJob, fromEnd: number): string {
  return join(logPath, readdirSync(logPath).sort().at(-fromEnd) ?? '');
}

export function overwrite(path: string, offset: number, bytes: Buffer): void {
  const file = openSync(path, 'r+');
  writeSync(file, bytes, 0, bytes.length, offset);
  closeSync(file);
}

/** Returns a hash of the names and contents of a copy's files. */
export function fingerprintOf({ folders }: ReplayJob): string {
  const script = 'find "$@" -type f -print0 | sort -z | xargs -0 cksum | cksum';
  return execFileSync('sh', ['-c', script, 'sh', ...folders.values()], { encoding: 'utf8' });
}
