import { readFileSync, writeFileSync } from 'node:fs';
import { clientOf, type LocalCluster, removeLocalCluster, startLocalCluster } from '#deploy/local/cluster.ts';
import type { LocalNode } from '#deploy/local/daemon.ts';
import { peakMibOf } from '../agents/usage.ts';
import { imageRoot, importImage } from '../engines/image.ts';
import { benchSize } from '../size.ts';
import type { Bench, Sample, Subject } from '../subject.ts';
import type { Layout, Writer } from '../volume/files.ts';
import { measurePauses } from '../volume/paused-database.ts';
import { WrittenVolume } from '../volume/written-volume.ts';

const CLUSTER = 'benchv';
const LAYOUT: Layout = { bytes: 1_000_000_000 * benchSize(), files: Math.round(10_000 * benchSize()) };
/** Empty files, because the size of an unchanged file does not matter. */
const MANY: Layout = { bytes: 0, files: Math.round(200_000 * benchSize()) };
const WARM_UP: Layout = { bytes: 20_000_000, files: 200 };
const STOP_MS_MAX = 3_000;
const PAUSE_MS_MAX = 1_000;
/** The size of the database in each slice. */
const DATABASE_GB: Readonly<Record<string, number>> = { pause: 1, 'pause-2gb': 2 };
/** Written to /proc/PID/clear_refs, it resets the process's peak of resident memory. */
const RESET_PEAK = '5';

/** Moves of a volume between two daemons on this machine, beside one rsync between two folders. */
export const bench: Bench = {
  about:
    'moves and standby copies of a volume that is being written, beside stopping, copying with rsync and starting',
  peer: { name: 'rsync', programs: ['rsync'], packages: ['rsync'], needs: [] },
  figures: [
    { name: 'stop', meaning: 'the task does not run', unit: 'ms', goal: 1, peer: 'goal' },
    { name: 'stop-vs-copy', meaning: 'the same, beside stop, rsync and start', unit: 'ms', goal: 0.2 },
    { name: 'move-vs-rsync', meaning: 'the whole move, beside one rsync and a sync', unit: 'ms', goal: 1.5 },
    { name: 'stop-large-vs-copy', meaning: 'the stop, if the writer changes a large file', unit: 'ms' },
    {
      name: 'memory-10x-files',
      meaning: 'peak of the larger daemon with ten times the files, beside the usual number',
      unit: 'MiB',
      goal: 1.1,
      peer: 'Shoal',
    },
    {
      name: 'pause',
      meaning: 'longest pause of PostgreSQL for a standby copy',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
    {
      name: 'pause-for-clients',
      meaning: 'its longest transaction meanwhile, beside that pause',
      unit: 'ms',
      goal: 2,
      peer: 'pause',
    },
    { name: 'pause-2gb', meaning: 'the pause with 2 GB of tables', unit: 'ms', goal: 1, peer: 'goal' },
    { name: 'pause-2gb-for-clients', meaning: 'as pause-for-clients', unit: 'ms', goal: 2, peer: 'pause' },
    {
      name: 'pause-many-files',
      meaning: 'the pause with 200,000 unchanged files and one changed',
      unit: 'ms',
      goal: 1,
      peer: 'goal',
    },
    { name: 'pause-unchanged', meaning: 'the pause for a volume without changes', unit: 'ms' },
    {
      name: 'standby-memory-10x-files',
      meaning: 'as memory-10x-files, for three standby copies',
      unit: 'MiB',
      goal: 1.1,
      peer: 'Shoal',
    },
  ],
  slices: ['move', 'large', 'memory', 'pause', 'pause-2gb', 'pause-many-files', 'standby-memory'],
  warmUp: 'warm-up',
  sliceMsMax: 600_000,
  runs: 3,
  subjects: (programs) => {
    const lab = new VolumeLab(programs.path('rsync'));
    const ours: Subject = {
      name: 'Shoal',
      start: () => lab.start(),
      stop: () => removeLocalCluster(CLUSTER),
      measure: (slice, signal) => lab.ours(slice, signal),
    };
    // The peer copies a volume of the same cluster.
    const theirs: Subject = {
      name: 'rsync',
      start: () => Promise.resolve(),
      stop: () => Promise.resolve(),
      measure: (slice, signal) => lab.theirs(slice, signal),
    };
    return Promise.resolve({ ours, theirs });
  },
};

class VolumeLab {
  readonly #rsync: string;
  #cluster: LocalCluster | undefined;
  #volumes = 0;
  /** The samples of a slice with a database that only one of the two subjects has taken so far. */
  #pauses: Sample[] | undefined;

  constructor(rsync: string) {
    this.#rsync = rsync;
  }

  get #nodes(): readonly LocalNode[] {
    return this.#cluster?.nodes ?? [];
  }

  async start(): Promise<void> {
    await removeLocalCluster(CLUSTER);
    this.#cluster = await startLocalCluster({ name: CLUSTER, managers: 1, workers: 1 });
    const root = await imageRoot();
    await Promise.all(this.#nodes.map((node) => importImage(clientOf(node), root)));
  }

  async ours(slice: string, signal: AbortSignal): Promise<Sample[]> {
    if (slice in DATABASE_GB) return await this.#sharedPauses(slice);
    if (slice === 'pause-many-files') {
      await using many = await this.#volume(MANY, 'single', signal);
      return [{ figure: slice, value: await many.copyToStandby(1) }];
    }
    if (slice.endsWith('memory'))
      return await this.#memory(slice, { ...LAYOUT, files: 10 * LAYOUT.files }, signal);
    await using volume = await this.#volumeOf(slice, signal);
    const { stopMs, wholeMs } = await volume.move();
    return samplesOf(slice, { stop: stopMs, stopVsCopy: stopMs, whole: wholeMs });
  }

  async theirs(slice: string, signal: AbortSignal): Promise<Sample[]> {
    if (slice in DATABASE_GB) {
      const { value } = (await this.#sharedPauses(slice)).find(({ figure }) => figure === slice) as Sample;
      return [
        { figure: slice, value: PAUSE_MS_MAX },
        { figure: `${slice}-for-clients`, value },
      ];
    }
    if (slice === 'pause-many-files') return [{ figure: slice, value: PAUSE_MS_MAX }];
    if (slice.endsWith('memory')) return await this.#memory(slice, LAYOUT, signal);
    await using volume = await this.#volumeOf(slice, signal);
    const { stopMs, copyMs } = await volume.stopCopyStart(this.#rsync);
    return samplesOf(slice, { stop: STOP_MS_MAX, stopVsCopy: stopMs, whole: copyMs });
  }

  /** Measures once for both subjects, because the clients' wait is compared with the pause of the same minute. */
  async #sharedPauses(slice: string): Promise<Sample[]> {
    const database = { name: `db-${++this.#volumes}`, gb: DATABASE_GB[slice] as number, figure: slice };
    const samples = this.#pauses ?? (await measurePauses(this.#cluster as LocalCluster, database));
    this.#pauses = this.#pauses ? undefined : samples;
    return samples;
  }

  async #memory(slice: string, layout: Layout, signal: AbortSignal): Promise<Sample[]> {
    await using volume = await this.#volume(layout, 'small', signal);
    const pids = this.#nodes.map(({ pidFile }) => Number(readFileSync(pidFile, 'utf8')));
    for (const pid of pids) writeFileSync(`/proc/${pid}/clear_refs`, RESET_PEAK);
    await (slice === 'memory' ? volume.move() : volume.copyToStandby(3));
    return [{ figure: `${slice}-10x-files`, value: peakMibOf(pids) }];
  }

  #volumeOf(slice: string, signal: AbortSignal): Promise<WrittenVolume> {
    return this.#volume(
      slice === 'warm-up' ? WARM_UP : LAYOUT,
      slice === 'large' ? 'large' : 'small',
      signal,
    );
  }

  async #volume(layout: Layout, writer: Writer, signal: AbortSignal): Promise<WrittenVolume> {
    this.#volumes += 1;
    const volume = new WrittenVolume({
      name: `data-${this.#volumes}`,
      nodes: this.#nodes,
      layout,
      writer,
      signal,
    });
    await volume.start();
    return volume;
  }
}

function samplesOf(slice: string, ms: { stop: number; stopVsCopy: number; whole: number }): Sample[] {
  if (slice === 'large') return [{ figure: 'stop-large-vs-copy', value: ms.stopVsCopy }];
  return [
    { figure: 'stop', value: ms.stop },
    { figure: 'stop-vs-copy', value: ms.stopVsCopy },
    { figure: 'move-vs-rsync', value: ms.whole },
  ];
}
