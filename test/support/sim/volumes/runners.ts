import type { Leases } from '#agent/volumes/leases.ts';
import { Pauses, type PausesModules } from '#agent/volumes/pauses.ts';
import type { PhaseRunners } from '#agent/volumes/phase-run.ts';
import type { PhaseJob, PhaseRunner } from '#agent/volumes/phase-runner.ts';
import type { Clock } from '#proto/base/clock.ts';
import type { Random } from '#proto/base/random.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import type { Files } from '#test/support/volumes/memory-disk.ts';
import type { SimNode } from '../cluster/node.ts';
import type { Ledger } from './ledger.ts';

export interface RunnerModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly ledger: Ledger;
  /** Returns a node whose daemon this node can reach now. */
  readonly reach: (idOrAddress: string | undefined) => SimNode | undefined;
}

/** Long enough for faults and commands to meet a phase. */
const PHASE_MS_MAX = 3_000;
/** The source waits 10 seconds for its assignments. */
const SOURCE_MS_MAX = 15_000;
const FAILING_SHARE = 0.05;

/** Returns the stand-ins for rsync and restic on one node. They read all files at once, and write them some time later. */
export function simulatedRunners(
  node: SimNode,
  modules: RunnerModules & Pick<PausesModules, 'disk' | 'volumes'> & { readonly leases: Leases },
): PhaseRunners {
  const [phases, { leases }] = [new Phases(node, modules), modules];
  const pauses = new Pauses({
    ...modules,
    freeze: async (ids, msMax) => node.kernel.freeze(ids, msMax),
    passes: {
      catchUp: (job) => phases.stage(job).then(() => ({})),
      async copyRest(job, untilStart) {
        await untilAborted(untilStart(), job.signal);
        await phases.stage(job);
      },
      sync: async () => undefined,
    },
  });
  return {
    receive: phases.pull,
    'receive-rest': phases.pull,
    prepare: phases.stage,
    copy: phases.stage,
    'copy-rest': phases.stage,
    pause: leases.confirming(pauses.finish),
    upload: phases.upload,
    replicate: phases.pull,
    'outlast-lease': leases.waitOut,
    replay: () => Promise.reject(new Error('this node cannot replay a log')),
    download: phases.download,
    // No simulated database has an archive.
    'download-base': phases.download,
    'roll-forward': async () => ({}),
    // No simulated volume has a restore command.
    load: async () => ({}),
  };
}

class Phases {
  readonly #node: SimNode;
  readonly #modules: RunnerModules;

  constructor(node: SimNode, modules: RunnerModules) {
    this.#node = node;
    this.#modules = modules;
  }

  readonly pull: PhaseRunner = async (job) => {
    const source = this.#modules.reach(job.volume.data?.nodeId);
    const path = await this.#ask(source, job);
    const files = await this.#read(source?.disk.files(path), job);
    if (this.#modules.reach(source?.id) === undefined)
      throw new Error('the connection to the source has broken');
    source?.requireDisk();
    return this.#fillStaging(files, job);
  };

  readonly stage: PhaseRunner = async (job) =>
    this.#fillStaging(await this.#read(this.#node.disk.files(job.dataPath), job), job);

  readonly upload: PhaseRunner = async (job) => {
    const { ledger, clock } = this.#modules;
    const files = await this.#read(this.#node.disk.files(job.isStaged ? job.stagingPath : job.dataPath), job);
    ledger.backups.set(job.volume.id, files);
    return { backup: { id: job.operation.id.toString(16), atMs: clock.wallMs(), sizeBytes: files.size } };
  };

  readonly download: PhaseRunner = async (job) => {
    const { backups, restored } = this.#modules.ledger;
    const files = await this.#read(backups.get(job.volume.id), job);
    restored.set(`${job.volume.id} ${job.operation.id}`, files);
    return this.#fillStaging(files, job);
  };

  /** Returns the folder that the source lets this node read. A source that is killed meanwhile never answers. */
  async #ask(source: SimNode | undefined, { volume, operation, signal }: PhaseJob): Promise<string> {
    if (source?.volumes === undefined) throw new Error('the source cannot be reached');
    const phase: 'copy' | 'finish' = operation.step === 'receive' ? 'copy' : 'finish';
    const request = { volume: volume.id, operationId: operation.id, phase, peer: this.#node.id };
    const silent = this.#modules.clock.sleep(SOURCE_MS_MAX, signal).then(() => {
      throw new Error('the source does not answer');
    });
    return (await Promise.race([source.volumes.source(request, signal), silent])).dataPath;
  }

  async #read(
    from: Files | undefined,
    { onProgress, signal, stagingPath, operation }: PhaseJob,
  ): Promise<Files> {
    const { clock, random, ledger } = this.#modules;
    if (from === undefined) throw new Error('there is nothing to read');
    const files = new Map(from);
    // A folder that is being filled is of no use, whatever it had before.
    if (operation.kind === 'standby') this.#node.disk.files(stagingPath)?.clear();
    ledger.writeAll();
    onProgress({ copiedBytes: 0, totalBytes: files.size });
    await clock.sleep(random.next() ** 2 * PHASE_MS_MAX, signal);
    this.#node.requireDisk();
    if (random.next() < FAILING_SHARE) throw new Error('no space left on device');
    return files;
  }

  #fillStaging(files: Files, { stagingPath }: PhaseJob): object {
    const staging = this.#node.disk.files(stagingPath);
    if (staging === undefined) throw new Error('the staging folder is gone');
    staging.clear();
    for (const [name, text] of files) staging.set(name, text);
    return {};
  }
}
