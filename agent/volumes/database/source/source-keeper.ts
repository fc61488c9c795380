import { messageOf } from '#proto/base/errors.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf, type LogSource, type SourceLeaveCause } from '#proto/types/volumes/database-log.ts';
import type { VolumeDisk } from '../../disk.ts';
import { hasData } from '../../plan/next-change.ts';
import { Comparison, type ComparisonModules } from './comparison.ts';
import { type Baseline, type Baselines, baselinesAfter, outgrownCopyOf } from './plan/copy-age.ts';
import { NO_RECORD, recordAfter, type SourceRecord } from './plan/record.ts';
import { isClaimed, leaveCauseOf, type SourceFacts, sourceReportOf } from './plan/report.ts';
import type { DatabaseTask } from './server.ts';
import { ServerWatch, type WatchModules } from './server-watch.ts';

/** The records lie beside the data of their volumes, and leave with it. */
export interface SourceRecords {
  has(volume: string): boolean;
  read(volume: string): Promise<SourceRecord | undefined>;
  /** Resolves when the disk has it. */
  write(volume: string, record: SourceRecord): Promise<void>;
  remove(volume: string): Promise<void>;
}

export interface SourceModules
  extends ComparisonModules,
    Pick<WatchModules, 'freeBytes' | 'clock' | 'random' | 'log'> {
  readonly disk: Pick<VolumeDisk, 'read'>;
  readonly records: SourceRecords;
  readonly tasks: (volume: string) => DatabaseTask[];
  /** Deletes Shoal's slots from the files of a database that does not run. */
  readonly removeSlots: (volume: string, dataSubpath: string) => Promise<void>;
  readonly assigned: () => Pick<NodeAssignments, 'volumes'>;
  /** Called when the report, or the answer of `admits`, may have changed. */
  readonly onChange: () => void;
}

const RETRY_MS = 1_000;
/** Events announce a task. This only covers one that was missed. */
const IDLE_MS = 5_000;

/** Keeps the claim and the setup of the database in one generation of a volume, on the node that has its data. */
export class SourceKeeper implements AsyncDisposable {
  readonly #modules: SourceModules;
  readonly #wake = new WakeSignal();
  readonly #stopping = new AbortController();
  readonly #comparison: Comparison;
  readonly #loop: Promise<void>;
  #volume: AssignedVolume;
  /** Never ahead of the disk. Undefined until it is read. */
  #record: SourceRecord | undefined;
  #watch: ServerWatch | undefined;
  #leave: LogSource['leave'];
  /** The term that holds back the start of another task. */
  #blockingTerm: number | undefined;
  #baselines: Baselines = new Map();
  #hasPassed = false;
  #failure: string | undefined;
  #announced = '';

  constructor(volume: AssignedVolume, modules: SourceModules) {
    this.#volume = volume;
    this.#modules = modules;
    this.#comparison = new Comparison(modules);
    this.#loop = this.#run();
  }

  get volume(): AssignedVolume {
    return this.#volume;
  }

  /** The chain for whose follower a task that starts now must wait. */
  get waitsFor(): string | undefined {
    return this.#record?.waitsFor?.chainId;
  }

  /** Takes a newer row of the same generation. */
  assign(volume: AssignedVolume): void {
    if (volume === this.#volume) return;
    this.#volume = volume;
    this.#baselines = baselinesAfter(this.#baselines, volume, this.#baseline());
    this.wake();
  }

  wake(): void {
    this.#wake.up();
  }

  /** Whether a task of the server may start now. If the claim is in its way, asks the leader to end that. */
  admits(taskId: TaskId): boolean {
    const [volume, record] = [this.#volume, this.#record];
    if (record === undefined || record.term < (volume.log?.claim.term ?? 0)) return false;
    if (this.#comparison.holds(volume)) return false;
    if (!isClaimed({ volume, record }) || record.waitsFor?.taskId === taskId) return true;
    if (this.#blockingTerm !== record.term) this.wake();
    this.#blockingTerm = record.term;
    return false;
  }

  /** For a server that starts without the label. Its settings may forbid slots, and then it would not start. */
  async removeSlots(): Promise<void> {
    const { dataSubpath, serviceId } = this.#record ?? {};
    const { tasks, removeSlots } = this.#modules;
    if (dataSubpath === undefined || tasks(this.#volume.id).some((each) => each.serviceId === serviceId))
      return;
    await removeSlots(this.#volume.id, dataSubpath);
  }

  report(): LogSource | undefined {
    if (!this.#hasPassed || this.#record === undefined || this.#volume.log === undefined) return undefined;
    const outgrownCopyId = outgrownCopyOf(this.#volume, this.#baselines, this.#baseline());
    const report = sourceReportOf(this.#facts(this.#record), { leave: this.#leave, outgrownCopyId });
    return { ...report, ...this.#comparison.report(this.#volume) };
  }

  /** Changes nothing in the database: commits go on waiting, or not. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort();
    this.#watch?.[Symbol.dispose]();
    await this.#loop;
    this.#watch?.[Symbol.dispose]();
  }

  #facts(record: SourceRecord): SourceFacts {
    return { volume: this.#volume, record, view: this.#watch?.view };
  }

  #baseline(): Baseline | undefined {
    const { progress, facts } = this.#watch?.view.seen ?? {};
    return progress && facts && { position: progress.position, fingerprint: facts.fingerprint };
  }

  async #run(): Promise<void> {
    const { clock, log } = this.#modules;
    const { signal } = this.#stopping;
    while (!signal.aborted) {
      let waitMs = RETRY_MS;
      try {
        waitMs = await this.#pass();
        this.#failure = undefined;
      } catch (err) {
        if (!signal.aborted && this.#failure !== messageOf(err))
          log.warn("cannot keep the setup of a database's log, retrying", { volume: this.#volume.id, err });
        this.#failure = messageOf(err);
      }
      this.#announce();
      await this.#wake.within(waitMs, clock, signal).catch(() => undefined);
    }
  }

  #announce(): void {
    const text = JSON.stringify([this.report(), this.#record?.term, this.waitsFor]);
    if (text === this.#announced || this.#stopping.signal.aborted) return;
    this.#announced = text;
    this.#modules.onChange();
  }

  /** Returns the time until the next pass. */
  async #pass(): Promise<number> {
    this.#record ??= await this.#load();
    if (this.#record === undefined) return RETRY_MS;
    const volume = this.#volume;
    if (volume.log === undefined && this.#record === NO_RECORD) return IDLE_MS;
    await this.#store(recordAfter(this.#record, volume));
    const tasks = this.#modules.tasks(volume.id);
    for (const task of tasks) task.setWaiting(this.waitsFor);
    this.#announce();
    const watch = this.#watchOf(tasks, chainOf(volume)?.id);
    await this.#comparison.iterate(volume, watch !== undefined);
    if (volume.log === undefined) return await this.#forget(watch);
    if (this.#record.appliedTerm < this.#record.term && !watch?.isConnected) {
      await watch?.reload();
      await this.#noteApplied();
    }
    const waitMs = await watch?.iterate({
      chain: chainOf(volume),
      isClaimed: isClaimed({ volume, record: this.#record }),
      isJoining: volume.log.claim.state === 'joining' && volume.log.claim.term === this.#record.term,
    });
    const { progress } = watch?.view.seen ?? {};
    if (progress && progress.waitsFor === this.waitsFor) await this.#noteApplied();
    this.#baselines = baselinesAfter(this.#baselines, this.#volume, this.#baseline());
    this.#hasPassed = true;
    await this.#maybeAskToLeave(this.#record);
    return waitMs ?? IDLE_MS;
  }

  /** Returns undefined until the directory of this generation is in its place. */
  async #load(): Promise<SourceRecord | undefined> {
    const { disk, records } = this.#modules;
    const { id, data } = this.#volume;
    return hasData(await disk.read(id), data?.stamp) ? ((await records.read(id)) ?? NO_RECORD) : undefined;
  }

  async #store(record: SourceRecord): Promise<void> {
    if (JSON.stringify(record) === JSON.stringify(this.#record)) return;
    this.#stopping.signal.throwIfAborted();
    await this.#modules.records.write(this.#volume.id, record);
    this.#record = record;
  }

  #noteApplied(): Promise<void> {
    const record = this.#record ?? NO_RECORD;
    return this.#store({ ...record, appliedTerm: record.term });
  }

  /** Without a log in the row, releases any commits and deletes the record. */
  async #forget(watch: ServerWatch | undefined): Promise<number> {
    await watch?.reload();
    await this.#modules.records.remove(this.#volume.id);
    this.#record = NO_RECORD;
    this.#leave = this.#blockingTerm = undefined;
    this.#watchOf([], undefined);
    return IDLE_MS;
  }

  #watchOf(tasks: readonly DatabaseTask[], chainId: string | undefined): ServerWatch | undefined {
    const { serviceId, waitsFor } = this.#record ?? NO_RECORD;
    const servers = tasks.filter((each) => each.isRunning && each.serviceId === serviceId);
    const task = servers.find(({ taskId }) => taskId === waitsFor?.taskId) ?? servers[0];
    const view = this.#watch?.view;
    if (view?.taskId === task?.taskId && view?.chainId === chainId) return this.#watch;
    this.#watch?.[Symbol.dispose]();
    this.#stopping.signal.throwIfAborted();
    const modules = task && {
      ...this.#modules,
      task,
      record: () => this.#record ?? NO_RECORD,
      store: (record: SourceRecord) => this.#store(record),
      isFollowedVolume: (name: string) => this.#modules.assigned().volumes.get(name)?.data !== undefined,
      wake: () => this.wake(),
    };
    this.#watch = modules && new ServerWatch({ volume: this.#volume.id, chainId }, modules);
    return this.#watch;
  }

  async #maybeAskToLeave(record: SourceRecord): Promise<void> {
    const { term, waitsFor } = record;
    if (waitsFor === undefined || this.#leave?.term === term) return;
    const cause: SourceLeaveCause | undefined =
      this.#blockingTerm === term ? 'new-task' : leaveCauseOf(this.#facts(record));
    if (cause === undefined) return;
    // A server that fails with its disk must not end the claim, which the failover needs.
    await this.#modules.records.write(this.#volume.id, record);
    this.#leave = { term, cause };
    this.#modules.log.info('asking the leader to let commits go on without the follower', {
      volume: this.#volume.id,
      term,
      cause,
    });
  }
}
