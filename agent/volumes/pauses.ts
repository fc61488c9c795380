import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { untilAborted } from '#proto/rpc/streams.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { VolumeDisk } from './disk.ts';
import type { NodeVolumes } from './node-volumes.ts';
import { PauseOverrunError, type PhaseJob, type PhaseRunner } from './phase-runner.ts';

/** The passes that make a staging folder show one moment of the data. */
export interface PausedPasses {
  /** Copies while the tasks run. */
  catchUp(job: PhaseJob): Promise<{ readonly isUnchanged?: boolean }>;
  /** Gets ready, awaits `untilStart`, and copies what has changed since `catchUp`. */
  copyRest(job: PhaseJob, untilStart: () => Promise<void>): Promise<unknown>;
  sync(job: PhaseJob): Promise<void>;
}

/** Containers whose processes are suspended until this is disposed of. */
export interface Frozen extends Disposable {
  /** Whether none of them has run in between. */
  hasHeld(): boolean;
}

export interface PausesModules {
  readonly passes: PausedPasses;
  /** After `msMax`, the containers continue whatever has become of the daemon. */
  readonly freeze: (containerIds: readonly string[], msMax: number) => Promise<Frozen>;
  readonly disk: Pick<VolumeDisk, 'containers' | 'watch'>;
  readonly volumes: () => Pick<NodeVolumes, 'assigned' | 'changes'>;
  readonly clock: Pick<Clock, 'monotonicMs' | 'timer'>;
}

type Result = Awaited<ReturnType<PhaseRunner>>;

interface Meeting {
  readonly jobs: Map<string, PhaseJob>;
  result?: Promise<Result>;
}

interface Attempt {
  readonly frozenMs: number;
  /** False if a container may have written meanwhile. */
  readonly isOneMoment: boolean;
}

const ATTEMPTS_MAX = 3;
const CHECK_EVERY_MS = 1_000;

/**
 * Performs the phase `pause`: freezes all containers that write to the volumes of `pausesWith`, and copies the rest
 * to their staging folders. The network is no part of the pause, and without a change there is none.
 */
export class Pauses {
  readonly #modules: PausesModules;
  /** The phases that wait for the others of their pause. */
  readonly #meetings = new Map<string, Meeting>();

  constructor(modules: PausesModules) {
    this.#modules = modules;
  }

  readonly finish: PhaseRunner = async (job) => {
    const { id, pausesWith = [] } = job.operation;
    const key = `${id} ${pausesWith}`;
    const meeting: Meeting = this.#meetings.getOrInsertComputed(key, () => ({ jobs: new Map() }));
    meeting.jobs.set(job.volume.id, job);
    const { changes } = this.#modules.volumes();
    changes.notify();
    try {
      await changes.until(
        () => meeting.result !== undefined || this.#haveAllCome(job, meeting),
        CHECK_EVERY_MS,
        job.signal,
      );
      meeting.result ??= this.#copy([...meeting.jobs.values()]);
    } finally {
      if (meeting.result === undefined) meeting.jobs.delete(job.volume.id);
      const isOver = meeting.result !== undefined || meeting.jobs.size === 0;
      if (isOver && this.#meetings.get(key) === meeting) this.#meetings.delete(key);
      // Also after an abort: the others may have begun to write to this job's folder.
      await meeting.result?.catch(() => undefined);
    }
    return await meeting.result;
  };

  /** A volume whose operation has ended is not awaited. */
  #haveAllCome({ operation }: PhaseJob, { jobs }: Meeting): boolean {
    const { assigned } = this.#modules.volumes();
    return (operation.pausesWith ?? []).every(
      (name) => jobs.has(name) || assigned?.volumes.get(name)?.operation?.id !== operation.id,
    );
  }

  /** All attempts share one limit, and count as one pause. */
  async #copy(given: readonly PhaseJob[]): Promise<Result> {
    const { passes } = this.#modules;
    let pauseMs = 0;
    for (let attempt = 1; attempt <= ATTEMPTS_MAX; attempt++) {
      const reports = await together(given, (job) => passes.catchUp(job));
      if (reports.every(({ isUnchanged }) => isUnchanged)) return { pauseMs };
      const { frozenMs, isOneMoment } = await this.#copyFrozen(given, limitOf(given) - pauseMs);
      pauseMs += frozenMs;
      if (!isOneMoment && pauseMs >= limitOf(given)) throw tooLong(given);
      if (!isOneMoment) continue;
      await together(given, (job) => passes.sync(job));
      return { pauseMs };
    }
    throw new ShoalError(
      'UNAVAILABLE',
      `containers have started or ended during each of ${ATTEMPTS_MAX} pauses, so the copy shows no single moment: see "docker ps --all" on its node`,
    );
  }

  async #copyFrozen(jobs: readonly PhaseJob[], msMax: number): Promise<Attempt> {
    const { passes, freeze, disk, clock } = this.#modules;
    const names = jobs.map(({ volume }) => volume.id);
    const [late, ready, started] = [
      new AbortController(),
      Promise.withResolvers<void>(),
      Promise.withResolvers<void>(),
    ];
    let unready = jobs.length;
    const untilStart = (): Promise<void> => {
      if (--unready === 0) ready.resolve();
      return started.promise;
    };
    const copying = together(jobs, (job) => passes.copyRest(job, untilStart), late.signal);
    await using stack = new AsyncDisposableStack();
    stack.defer(() => copying.then(noop, noop));
    stack.defer(() => late.abort(new ShoalError('CANCELLED', 'the pause has ended')));
    await Promise.race([ready.promise, copying]);

    let isDisturbed = false;
    stack.use(disk.watch((name) => (isDisturbed ||= names.includes(name))));
    const writers = names
      .flatMap((name) => disk.containers(name))
      .filter(({ isRunning, writes }) => isRunning && writes);
    const startedAtMs = clock.monotonicMs();
    stack.defer(clock.timer(msMax, () => late.abort(tooLong(jobs))));
    const frozen = stack.use(await freeze([...new Set(writers.map(({ id }) => id))], msMax));
    started.resolve();
    await untilAborted(copying, late.signal);
    return {
      frozenMs: writers.length === 0 ? 0 : Math.ceil(clock.monotonicMs() - startedAtMs),
      isOneMoment: !isDisturbed && frozen.hasHeld(),
    };
  }
}

function noop(): void {}

/** Works on all jobs at once. The abort or failure of one ends all, and the result waits for the end of all. */
async function together<T>(
  jobs: readonly PhaseJob[],
  work: (job: PhaseJob) => Promise<T>,
  ...more: AbortSignal[]
): Promise<T[]> {
  const failed = new AbortController();
  const signal = AbortSignal.any([...jobs.map((job) => job.signal), ...more, failed.signal]);
  const results = await Promise.all(
    jobs.map((job) => work({ ...job, signal }).catch((error: unknown) => failed.abort(error))),
  );
  signal.throwIfAborted();
  return results as T[];
}

function limitOf(jobs: readonly PhaseJob[]): number {
  return Math.min(...jobs.map(({ volume }) => volumeSettingsOf({ labels: volume.settings }).pauseMsMax));
}

function tooLong(jobs: readonly PhaseJob[]): ShoalError {
  const [names, msMax] = [jobs.map(({ volume }) => volume.id), limitOf(jobs)];
  return new PauseOverrunError(
    'DEADLINE_EXCEEDED',
    `the files that had changed in ${names.join(', ')} were not copied within a pause of ${msMax / 1_000} s, and the tasks have continued: raise ${VOLUME_SETTINGS.pauseMsMax.label}, or let a database of this size replicate and dump itself`,
  );
}
