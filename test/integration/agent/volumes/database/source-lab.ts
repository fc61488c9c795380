import { execFileSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import type { HostConfig } from '#agent/core/containers/container-types.ts';
import type { Exec } from '#agent/core/execs/execs.ts';
import { engineSources } from '#agent/volumes/database/source/engine-sources.ts';
import { LogSources } from '#agent/volumes/database/source/log-sources.ts';
import { EngineDisk } from '#agent/volumes/engine-disk.ts';
import { systemClock } from '#proto/base/clock.ts';
import { nullLog } from '#proto/base/log.ts';
import { systemRandom } from '#proto/base/random.ts';
import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import { SERVICE_ID_LABEL, TASK_LABEL } from '#proto/types/specs.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { ClaimState, LogSource } from '#proto/types/volumes/database-log.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import {
  type PostgresBuild,
  type PostgresImage,
  postgresImage,
} from '#test/support/databases/postgres-images.ts';
import { EngineLab } from '#test/support/engine/engine-lab.ts';
import { dataOf, OTHER, stampOf, volumeOf } from '#test/support/volumes/assigned-volumes.ts';
import { timeLimit, waitFor } from '#test/support/wait-for.ts';

const SERVICE = 'db-service' as ServiceId;
const SETTINGS = { 'shoal.volume.database': 'postgres', 'shoal.volume.standby': '1m' };
const SIGKILL = 9;

export interface ServerOpts {
  readonly options?: readonly string[];
  readonly env?: readonly string[];
  readonly binds?: HostConfig['Binds'];
  readonly isUnlabelled?: boolean;
}

/** An engine with an image of PostgreSQL. */
export class PostgresLab implements AsyncDisposable {
  readonly engine: EngineLab;
  readonly image: PostgresImage;
  #count = 0;

  private constructor(engine: EngineLab, image: PostgresImage) {
    this.engine = engine;
    this.image = image;
  }

  static async open(build: PostgresBuild): Promise<PostgresLab> {
    const [engine, image] = [await EngineLab.open('source'), await postgresImage(build)];
    const layer = join(engine.folder, 'postgres');
    mkdirSync(layer);
    execFileSync('sh', ['-c', 'tar -xOf "$1" layer.tar | tar -xC "$2"', 'sh', image.archive, layer]);
    engine.derived.set(image.name, [layer]);
    return new PostgresLab(engine, image);
  }

  /** Returns a new volume whose row has the chain `a`. */
  async source(): Promise<SourceLab> {
    const name = `db${++this.#count}`;
    const disk = new EngineDisk(this.engine.engine.modules);
    for (const each of [name, `${name}-wal`]) await disk.stamp(each, stampOf(1), undefined);
    return new SourceLab(name, this, disk);
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.engine[Symbol.asyncDispose]();
  }
}

/** The data's node of one volume, with a real server. The test plays the leader, and starts the follower in the server's container. */
export class SourceLab implements AsyncDisposable {
  readonly name: string;
  readonly disk: EngineDisk;
  freeBytes = 2 ** 40;
  /** Counts the reports that differ from the one before. */
  changes = 0;
  taskId = '' as TaskId;
  containerId = '';
  readonly #lab: PostgresLab;
  #sources: LogSources;
  #row: AssignedVolume;
  #follower: Exec | undefined;
  #tasks = 0;

  constructor(name: string, lab: PostgresLab, disk: EngineDisk) {
    this.name = name;
    this.disk = disk;
    this.#lab = lab;
    const log = {
      kind: 'postgres',
      serviceId: SERVICE,
      claim: { state: 'async', term: 1, sinceMs: 0 },
      copies: [],
    } as const;
    this.#row = volumeOf(dataOf(1), { id: name, settings: SETTINGS, log });
    this.#sources = this.#startDaemon();
    this.chain('a');
  }

  get report(): LogSource | undefined {
    return this.#sources.report(this.name);
  }

  get row(): AssignedVolume {
    return this.#row;
  }

  until(what: string, holds: (report: LogSource) => unknown): Promise<LogSource> {
    return waitFor(what, () => {
      if (this.report && holds(this.report)) return this.report;
      throw new Error(JSON.stringify(this.report));
    });
  }

  assign(change: Partial<AssignedVolume> = {}): void {
    this.#row = { ...this.#row, ...change };
    const others = volumeOf(dataOf(1), { id: `${this.name}-wal` });
    this.#sources.assign({
      self: SELF,
      volumes: new Map([this.#row, others].map((each) => [each.id, each])),
    });
  }

  /** Returns the term. */
  claim(state: ClaimState, term = (this.#row.log?.claim.term ?? 0) + (state === 'sync' ? 0 : 1)): number {
    const claim = { state, term, sinceMs: 0, ...(state !== 'async' && { taskId: this.taskId }) };
    this.assign(this.#row.log && { log: { ...this.#row.log, claim } });
    return term;
  }

  chain(id: string | undefined): void {
    if (this.#row.log === undefined) return;
    const { chain: _, ...log } = this.#row.log;
    this.#row = {
      ...this.#row,
      log: { ...log, ...(id && { chain: { id, nodeId: OTHER, stamp: stampOf(1), sinceMs: 0 } }) },
    };
    this.claim('async');
  }

  async restartDaemon(): Promise<void> {
    await this.#sources[Symbol.asyncDispose]();
    this.#sources = this.#startDaemon();
    this.assign();
  }

  admits(id: string): boolean {
    return this.#sources.objection([this.#row], { id: id as TaskId, serviceId: SERVICE }) === undefined;
  }

  /** Replaces the server's task, and resolves when that accepts connections. */
  async startServer({ options = [], env = [], binds = [], isUnlabelled }: ServerOpts = {}): Promise<void> {
    const { engine, image } = this.#lab;
    await this.stopServer();
    this.taskId = `${this.name}-task${++this.#tasks}` as TaskId;
    const path = `/usr/local/bin:/usr/bin:/bin:/usr/lib/postgresql/${image.name.split(':')[1]}/bin`;
    const config = {
      Image: image.name,
      Cmd: [
        'docker-entrypoint.sh',
        'postgres',
        ...['shared_buffers=8MB', ...options].flatMap((option) => ['-c', option]),
      ],
      Env: [
        `PATH=${path}`,
        `PGDATA=${image.dataPath}`,
        'POSTGRES_PASSWORD=secret',
        'POSTGRES_USER=owner',
        'POSTGRES_INITDB_ARGS=--wal-segsize=1',
        ...env,
      ],
      Labels: { [TASK_LABEL]: this.taskId, [SERVICE_ID_LABEL]: SERVICE },
      StopSignal: 'SIGINT',
    };
    this.containerId = await engine.create(config, {
      NetworkMode: 'bridge',
      Binds: [`${this.name}:${image.volumePath}`, ...(binds ?? [])],
    });
    await waitFor('the task may start', () => this.admits(this.taskId));
    const mount = {
      type: 'volume',
      source: this.name,
      target: image.volumePath,
      volume: { labels: isUnlabelled ? {} : SETTINGS },
    } as const;
    const folder = await this.#sources.beforeStart([this.#row], { id: this.taskId, serviceId: SERVICE }, [
      mount,
    ]);
    await engine.engine.containers.start(this.containerId, { folder });
    await waitFor('the server is ready', () => this.sql('SELECT 1').then(() => true));
  }

  async stopServer(signal?: string): Promise<number | undefined> {
    if (this.containerId === '') return undefined;
    const { containers } = this.#lab.engine.engine;
    await containers.stop(this.containerId, { graceMs: 120_000, ...(signal && { signal }) });
    const { ExitCode } = containers.summary(this.containerId).state;
    await containers.remove(this.containerId, { force: true });
    this.containerId = '';
    await waitFor('the volume is free', () => this.disk.containers(this.name).length === 0);
    return ExitCode;
  }

  /** Runs a shell command as the user postgres, and returns its output. Throws if it fails. */
  async shell(line: string, ...args: string[]): Promise<string> {
    const { containers, execs } = this.#lab.engine.engine;
    const settings = { user: 'postgres', env: ['PGUSER=owner', 'PGPASSWORD=secret', 'PGHOST=127.0.0.1'] };
    const cmd = ['sh', '-c', line, 'sh', ...args];
    const { exitCode, output } = await execs.runToEnd(
      containers.find(this.containerId),
      cmd,
      65_536,
      timeLimit(),
      { settings },
    );
    if (exitCode !== 0) throw new Error(`${line} ${args}: ${output}`);
    return output.trim();
  }

  sql(...statements: string[]): Promise<string> {
    return this.shell(
      'exec psql -XqAt -v ON_ERROR_STOP=1 "$@"',
      ...statements.flatMap((each) => ['-c', each]),
    );
  }

  /** Starts a follower with the reported setup. */
  async follow(): Promise<void> {
    const { execs } = this.#lab.engine.engine;
    const id = this.#row.log?.chain?.id;
    const { setup } = await this.until('the chain is set up', (report) => report.setup?.chainId === id);
    const to = `host=127.0.0.1 port=${setup?.port} user=shoal_log password=${setup?.password} application_name=shoal_${id}`;
    const line = `mkdir -p /tmp/${id}; exec pg_receivewal --synchronous --no-loop -s 1 --slot shoal_${id} -D /tmp/${id} -d '${to}'`;
    this.#follower = execs.create(this.containerId, { cmd: ['sh', '-c', line] });
    await execs.start(this.#follower);
  }

  async unfollow(): Promise<void> {
    if (this.#follower?.exitCode === undefined && this.#follower)
      this.#lab.engine.engine.execs.signal(this.#follower, SIGKILL);
    await this.#follower?.process?.exit;
  }

  /** Takes the claim to `sync`, and returns its term. */
  async join(): Promise<number> {
    await this.until('the follower keeps up', (report) => report.followedTaskId === this.taskId);
    const term = this.claim('joining');
    await this.until('the term is confirmed', (report) => report.confirmedTerm === term);
    return this.claim('sync');
  }

  /** Begins a commit, and resolves when it waits for the follower. */
  async beginWaitingCommit(): Promise<{ readonly committed: Promise<string> }> {
    const committed = this.sql('CREATE TABLE IF NOT EXISTS t (n int); INSERT INTO t VALUES (1)');
    committed.catch(() => undefined);
    await waitFor('the commit waits', async () => (await this.waitingCommits()) === 1);
    return { committed };
  }

  async waitingCommits(): Promise<number> {
    return Number(await this.sql("SELECT count(*) FROM pg_stat_activity WHERE wait_event = 'SyncRep'"));
  }

  slots(): Promise<string> {
    return this.sql("SELECT string_agg(slot_name, ' ' ORDER BY slot_name) FROM pg_replication_slots");
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#sources[Symbol.asyncDispose]();
    if (this.containerId) await this.#lab.engine.engine.containers.remove(this.containerId, { force: true });
  }

  #startDaemon(): LogSources {
    return new LogSources({
      ...engineSources(this.#lab.engine.engine, this.disk),
      ...{ disk: this.disk, clock: systemClock, random: systemRandom, log: nullLog },
      freeBytes: async () => this.freeBytes,
      onChange: () => this.changes++,
    });
  }
}
