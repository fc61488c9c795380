import { assert } from '#proto/base/assert.ts';
import type { Clock } from '#proto/base/clock.ts';
import { messageOf, refused, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import type { AssignedOperation, AssignedVolume, TaskImage } from '#proto/types/volumes/assigned.ts';
import { isOlder } from '#proto/types/volumes/copies.ts';
import { type OperationPhase, PHASES, withStoredPhase } from '#proto/types/volumes/phases.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { OperationStatus, WriteMark } from '#proto/types/volumes/volume.ts';
import { namesOf, readableData } from './access.ts';
import { BrokenLogError } from './database/replay/replay-log.ts';
import type { LocalVolume, StagingPaths, VolumeDisk } from './disk.ts';
import { PauseOverrunError, type PhaseJob, type PhaseResult, type PhaseRunner } from './phase-runner.ts';
import { replacementObstacle, standbyFaultOf } from './plan/admission.ts';
import { hasData, isStagedFor } from './plan/next-change.ts';

export type PhaseRunners = Readonly<
  Record<Exclude<OperationPhase, 'stop' | 'delete' | 'delete-copies'>, PhaseRunner>
>;

export interface PhaseModules {
  readonly disk: VolumeDisk;
  readonly runners: PhaseRunners;
  readonly fetchImage: (image: TaskImage, signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
  readonly log: Log;
}

export interface PhaseListeners {
  readonly onProgress: () => void;
  readonly onEnd: () => void;
  /** See `Marker.advanceIfWritten`. */
  readonly markWrites: () => Promise<WriteMark | undefined>;
}

/** Performs the current phase of an operation once, and keeps its status. Disposing of it aborts the phase and waits for it. */
export class PhaseRun implements AsyncDisposable {
  readonly #volume: AssignedVolume;
  readonly #operation: AssignedOperation;
  readonly #modules: PhaseModules & PhaseListeners;
  readonly #aborting = new AbortController();
  readonly #ended: Promise<void>;
  #status: OperationStatus;

  constructor(volume: AssignedVolume, operation: AssignedOperation, modules: PhaseModules & PhaseListeners) {
    this.#volume = volume;
    this.#operation = operation;
    this.#modules = modules;
    const { id: operationId, step } = withStoredPhase(operation);
    this.#status = { operationId, step, isDone: false, copiedBytes: 0, totalBytes: 0 };
    this.#ended = this.#run();
  }

  get status(): OperationStatus {
    return this.#status;
  }

  performs(operation: AssignedOperation | undefined): boolean {
    const { id, kind, step, stamp } = this.#operation;
    return (
      operation?.id === id &&
      operation.kind === kind &&
      operation.step === step &&
      isSameStamp(operation.stamp, stamp)
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#aborting.abort(new ShoalError('CANCELLED', 'the step has ended'));
    await this.#ended;
  }

  async #run(): Promise<void> {
    const { log, onEnd } = this.#modules;
    const { kind, step } = this.#operation;
    try {
      const { backup, pauseMs, asOfMs, hostname, isInterrupted, mark } = await this.#perform(
        this.#aborting.signal,
      );
      this.#status = {
        ...this.#status,
        isDone: true,
        ...(backup && { backup }),
        ...(pauseMs !== undefined && { pauseMs }),
        ...(asOfMs !== undefined && { asOfMs }),
        ...(hostname && { hostname }),
        ...(isInterrupted && { isInterrupted }),
        ...(mark && { mark }),
      };
    } catch (err) {
      if (this.#aborting.signal.aborted) return;
      log.warn('an operation on a volume has failed', { volume: this.#volume.id, kind, step, err });
      const { pauseMsMax } = volumeSettingsOf({ labels: this.#volume.settings });
      const overrun = err instanceof PauseOverrunError && { pauseMs: Math.ceil(pauseMsMax) };
      this.#status = {
        ...this.#status,
        error: messageOf(err),
        ...overrun,
        ...(err instanceof BrokenLogError && { isLogDamaged: true }),
      };
    }
    onEnd();
  }

  async #perform(signal: AbortSignal): Promise<PhaseResult> {
    const { work } = PHASES[this.#operation.step];
    assert(work !== undefined, 'a node performs no phase of the leader');
    switch (work) {
      case 'fetch':
        return await this.#receive(signal);
      case 'read':
        return await this.#copyData(signal);
      case 'take-over':
        return await this.#awaitTakeover(signal);
      case 'replay':
        return await this.#callRunner(this.#modules.disk.stagingPaths(this.#volume.id), signal);
      case 'load':
        await readableData(this.#volume, this.#operation, this.#modules.disk);
        return await this.#callRunner(this.#modules.disk.stagingPaths(this.#volume.id), signal);
      case 'delete':
        await removeFolders(this.#volume, this.#operation, { ...this.#modules, signal });
        return {};
    }
  }

  /** Performs a phase that reads this node's data. */
  async #copyData(signal: AbortSignal): Promise<PhaseResult> {
    const { disk } = this.#modules;
    const name = this.#volume.id;
    const { id, kind, step, stamp } = this.#operation;
    await readableData(this.#volume, this.#operation, disk);
    const local = await disk.read(name);
    const isStaged = step === 'upload' && isStagedFor(local, this.#operation);
    const { mark } = (isStaged ? local.staging : local.folder) ?? {};
    const record = mark && { mark };
    const paths = isStaged
      ? { ...disk.stagingPaths(name), isStaged }
      : await disk.openStaging(name, { id, kind, stamp });
    const result = await this.#callRunner({ ...paths, ...record }, signal);
    if (isStaged) return { ...result, ...record };
    signal.throwIfAborted();
    const { completesStaging, isFinal } = PHASES[step];
    const later = completesStaging || isFinal ? await this.#modules.markWrites() : undefined;
    // A live upload may have taken hours, so it has only the writes from before its start for sure.
    if (!completesStaging) return { ...result, ...record };
    const moment = later ? { mark: later } : record;
    await disk.completeStaging(name, { id, kind, stamp, ...moment });
    return { ...result, ...moment };
  }

  /** Changes nothing, because the lost node may return. Managers that were restored may know only of an earlier copy. */
  async #awaitTakeover(signal: AbortSignal): Promise<PhaseResult> {
    const { disk } = this.#modules;
    const name = this.#volume.id;
    const { standby: wanted, stamp } = this.#operation;
    const local = await disk.read(name);
    const fault = standbyFaultOf(local, stamp, wanted);
    if (fault !== undefined)
      throw refused(
        `the standby copy of volume ${name} is ${fault} ${disk.stagingPaths(name).standbyPath}: put it back, or restore or reset the volume`,
      );
    const obstacle = replacementObstacle(name, local);
    if (obstacle !== undefined) throw refused(obstacle);
    const [result] = await Promise.all([
      this.#callRunner(disk.stagingPaths(name), signal),
      this.#fetchImages(signal),
    ]);
    return result;
  }

  /** Fills the staging folder with the next generation, or the next standby copy. */
  async #receive(signal: AbortSignal): Promise<PhaseResult> {
    const { disk } = this.#modules;
    const name = this.#volume.id;
    const { id, kind, step, stamp, standby } = this.#operation;
    const local = await disk.read(name);
    // A complete folder never changes again: the managers may have committed it already.
    if (isStagedFor(local, this.#operation)) return local.staging ?? {};
    const obstacle = replacementObstacle(name, local);
    if (obstacle !== undefined) throw refused(obstacle);
    if (isOlder(standby?.mark, local.standby?.mark))
      throw refused(
        `the standby copy of volume ${name} is newer than the data, and stays: see "shoal status"`,
      );
    this.#requireNoPlainWriters(local);
    if (!PHASES[step].holdsTasks) await this.#fetchImages(signal);
    const result = await this.#callRunner(await disk.openStaging(name, { id, kind, stamp }), signal);
    signal.throwIfAborted();
    this.#requireNoPlainWriters(local);
    if (PHASES[step].completesStaging)
      await disk.completeStaging(name, {
        id,
        kind,
        stamp,
        ...(standby?.mark && { mark: standby.mark }),
        ...result,
      });
    return result;
  }

  /**
   * A restore restarts only tasks, so other containers would go on writing to the directory that is set aside.
   * They must not hold up the recovery of a service whose data is lost, or whose dump is not loaded.
   */
  #requireNoPlainWriters(local: LocalVolume): void {
    const { id: name, data } = this.#volume;
    if (this.#operation.kind !== 'restore' || !data || data.pendingLoad || !hasData(local, data.stamp))
      return;
    const writers = this.#modules.disk
      .containers(name)
      .filter(({ taskId, isRunning, writes }) => isRunning && writes && !taskId);
    if (writers.length === 0) return;
    throw refused(
      `these containers belong to no service, and would keep writing to the old files of volume ${name}: ${namesOf(writers)}. Stop them with "docker stop" on the volume's node, and start them again after the restore`,
    );
  }

  /** Fails a move, because its task runs at the source and could not start here. Other copies are needed in any case. */
  async #fetchImages(signal: AbortSignal): Promise<void> {
    const { fetchImage, log } = this.#modules;
    for (const image of this.#operation.images)
      await fetchImage(image, signal).catch((err: unknown) => {
        signal.throwIfAborted();
        const message = `volume ${this.#volume.id}: the target cannot fetch the image ${image.image}: ${messageOf(err)}`;
        if (this.#operation.kind === 'move') throw refused(message, { cause: err });
        log.warn('cannot fetch the image for the tasks of a volume', { volume: this.#volume.id, err });
      });
  }

  async #callRunner(
    paths: StagingPaths & Pick<PhaseJob, 'isStaged' | 'mark'>,
    signal: AbortSignal,
  ): Promise<PhaseResult> {
    const { disk, runners, onProgress } = this.#modules;
    const volume = this.#volume;
    const operation = this.#operation;
    const runner = runners[operation.step as keyof PhaseRunners];
    const note: PhaseJob['onProgress'] = ({ copiedBytes, totalBytes }) => {
      this.#status = { ...this.#status, copiedBytes, totalBytes };
      onProgress();
    };
    signal.throwIfAborted();
    return await runner({
      volume,
      operation,
      ...paths,
      dataPath: disk.dataPath(volume.id),
      onProgress: note,
      signal,
    });
  }
}

/** The tasks of a service that was just removed may still be stopping. */
const TASKS_END_MS_MAX = 60_000;
const CHECK_EVERY_MS = 250;

interface Modules {
  readonly disk: VolumeDisk;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

/** Performs the operation `remove`: deletes the asides, and the folder unless it has data that the operation spares. */
async function removeFolders(
  { id: name, data }: AssignedVolume,
  { sparesData, nodeId, stamp }: AssignedOperation,
  modules: Modules,
): Promise<void> {
  const { disk, signal } = modules;
  const { asides, hasDriver, folder } = await disk.read(name);
  const isSpared = hasDriver === true || (sparesData === true && data?.nodeId === nodeId);
  if (!isSpared && isOlder(stamp, folder?.stamp))
    throw refused(
      `volume ${name}: expected generation ${stamp.generation} or an older one, found ${folder?.stamp?.generation}. Nothing was deleted: see "shoal volume inspect ${name}"`,
    );
  if (!isSpared) await untilUnused(name, modules);
  signal.throwIfAborted();
  for (const aside of asides) await disk.removeAside(name, aside);
  if (!isSpared) await disk.remove(name);
}

/** Ignores the containers of ended tasks: they never start again, and stay only for their logs. */
async function untilUnused(name: string, { disk, clock, signal }: Modules): Promise<void> {
  const untilMs = clock.monotonicMs() + TASKS_END_MS_MAX;
  for (;;) {
    const users = disk.containers(name).filter(({ taskId, isRunning }) => isRunning || taskId === undefined);
    if (users.length === 0) return;
    if (users.some(({ taskId }) => taskId === undefined) || clock.monotonicMs() >= untilMs)
      throw new ShoalError(
        'CONFLICT',
        `volume ${name} is in use by these containers: ${namesOf(users)}: remove them first`,
      );
    await clock.sleep(CHECK_EVERY_MS, signal);
  }
}
