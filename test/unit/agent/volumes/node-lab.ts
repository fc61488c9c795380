import { MockExecutor } from '#agent/exec/mock/mock-executor.ts';
import { LogSources } from '#agent/volumes/database/source/log-sources.ts';
import { NodeVolumes } from '#agent/volumes/node-volumes.ts';
import type { PhaseRunners } from '#agent/volumes/phase-run.ts';
import type { PhaseJob, PhaseRunner } from '#agent/volumes/phase-runner.ts';
import { VolumeGate } from '#agent/worker/volume-gate.ts';
import { type TaskRecord, Worker } from '#agent/worker/worker.ts';
import { nullLog } from '#proto/base/log.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { TaskStatus } from '#proto/types/objects.ts';
import type { ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { DESCRIPTION } from '#test/support/agent-tasks.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import {
  assignmentsWith,
  dataOf,
  OTHER,
  operationOf,
  volumeOf,
} from '#test/support/volumes/assigned-volumes.ts';
import { FakeDatabases } from '#test/support/volumes/fake-databases.ts';
import { MemoryDisk } from '#test/support/volumes/memory-disk.ts';

/** The volumes and the worker of one node, on a disk in memory and a virtual clock. */
export class NodeLab implements AsyncDisposable {
  readonly clock = new VirtualClock();
  readonly disk = new MemoryDisk();
  readonly databases = new FakeDatabases();
  readonly executor = new MockExecutor(DESCRIPTION, { clock: this.clock });
  /** The reports that a manager has accepted. */
  readonly reports: (readonly ReportedVolume[])[] = [];
  /** The images that were fetched and the phases that were run, in order. */
  readonly work: string[] = [];
  /** Such as `restart c1`. */
  readonly containerActions: string[] = [];
  readonly #records = new Map<TaskId, TaskRecord>();
  sendError: Error | undefined;
  imageError: Error | undefined;
  sends = 0;
  /** Performs every phase. By default it writes the file `rows` into the staging folder. */
  runner: PhaseRunner = async ({ stagingPath, operation }) => {
    this.disk.files(stagingPath)?.set('rows', `from operation ${operation.id}`);
    return {};
  };
  #daemon = this.#start();

  get volumes(): NodeVolumes {
    return this.#daemon.volumes;
  }

  /** The last report of `db`. */
  get reported(): ReportedVolume | undefined {
    return this.reports.at(-1)?.find(({ name }) => name === 'db');
  }

  /** The file `rows` in the data folder, followed by those in the asides. */
  async rows(): Promise<(string | undefined)[]> {
    const { asides } = await this.disk.read('db');
    return [this.disk.dataPath('db'), ...asides.map(({ path }) => path)].map((path) =>
      this.disk.files(path)?.get('rows'),
    );
  }

  statusOf(taskId: string): TaskStatus | undefined {
    return this.#records.get(taskId as TaskId)?.status;
  }

  async assign(...args: Parameters<typeof assignmentsWith>): Promise<void> {
    const assigned = assignmentsWith(...args);
    this.#daemon.volumes.assign(assigned);
    this.#daemon.worker.assign(assigned);
    await this.clock.advance(1);
  }

  /** Gives the node generation 1 with a file, and runs these tasks. */
  async withData(tasks: Parameters<typeof assignmentsWith>[1] = []): Promise<this> {
    await this.assign(volumeOf(dataOf(1, { state: 'new' })));
    this.disk.use('db').set('rows', 'orders');
    await this.assign(volumeOf(dataOf(1)), tasks);
    return this;
  }

  /** Takes a move to this node up to its commit. */
  async receive(id = 1): Promise<this> {
    for (const phase of ['receive', 'stop', 'receive-rest'] as const)
      await this.assign(
        volumeOf(dataOf(1, { nodeId: OTHER }), { operation: operationOf('move', phase, { id }) }),
      );
    return this;
  }

  /** Starts another daemon, which has no assignments yet. */
  async restart(): Promise<void> {
    await this[Symbol.asyncDispose]();
    this.#daemon = this.#start();
    await this.clock.advance(1);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#daemon.worker[Symbol.asyncDispose]();
    await this.#daemon.volumes[Symbol.asyncDispose]();
    await this.#daemon.sources[Symbol.asyncDispose]();
  }

  #start(): { volumes: NodeVolumes; sources: LogSources; worker: Worker } {
    const { clock, disk, executor } = this;
    const run = (job: PhaseJob): ReturnType<PhaseRunner> => {
      this.work.push(`${job.operation.kind} ${job.operation.step}`);
      return this.runner(job);
    };
    const runners = Object.fromEntries(Object.keys(PHASES).map((phase) => [phase, run])) as PhaseRunners;
    const shared = { disk, clock, random: seededRandom(1), log: nullLog };
    const sources = new LogSources({
      ...shared,
      ...this.databases.modules,
      onChange: () => volumes.announce(),
    });
    const volumes: NodeVolumes = new NodeVolumes({
      ...shared,
      sources,
      runners,
      containers: {
        restart: async (id) => void this.containerActions.push(`restart ${id}`),
        stop: async (id) => void this.containerActions.push(`stop ${id}`),
      },
      send: async (report) => {
        this.sends++;
        if (this.sendError) throw this.sendError;
        this.reports.push(report);
      },
      fetchImage: async ({ image }) => {
        this.work.push(image);
        if (this.imageError) throw this.imageError;
      },
      stopTasks: (volume, signal) => gate.stopTasks(volume, signal),
    });
    const gate = new VolumeGate({ volumes, sources });
    const records = {
      all: () => [...this.#records.values()],
      put: (record: TaskRecord) => void this.#records.set(record.task.id, record),
      delete: (taskId: TaskId) => void this.#records.delete(taskId),
      committed: async () => undefined,
    };
    const worker = new Worker({
      clock,
      executor,
      gate,
      records,
      log: nullLog,
      hostname: 'alpha',
      report: () => undefined,
    });
    worker.resume();
    return { volumes, sources, worker };
  }
}
