import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { AssignedVolume, ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { isWitness } from '#proto/types/volumes/rules.ts';
import { readableData } from './access.ts';
import type { Followers } from './database/follower/followers.ts';
import type { LogSources } from './database/source/log-sources.ts';
import type { VolumeContainer } from './disk.ts';
import { type Objection, objectionTo } from './plan/admission.ts';
import { claimsOf } from './plan/claims.ts';
import { isStagedFor } from './plan/next-change.ts';
import { type ReporterModules, VolumeReporter } from './reporter.ts';
import { VolumeSizes } from './sizes.ts';
import { type KeeperModules, VolumeKeeper } from './volume-keeper.ts';

export interface NodeVolumesModules
  extends Omit<KeeperModules, 'assigned' | 'onProgress' | 'onReconciled'>,
    Pick<ReporterModules, 'send' | 'random'> {
  /** Absent where no task has a process. */
  readonly sources?: Pick<LogSources, 'assign' | 'report'>;
  readonly followers?: Pick<Followers, 'assign' | 'report'>;
}

/** The request of another node to read a volume. */
export interface SourceRequest {
  readonly volume: string;
  readonly operationId: number;
  readonly phase: 'copy' | 'finish';
  /** The node that the caller's certificate names. */
  readonly peer: NodeId;
}

/** The target of a move may get its assignments earlier than the source, from another manager. */
const ASSIGNMENTS_LAG_MS_MAX = 10_000;
const REMOVAL_REPORT_MS_MAX = 3_000;
const CHECK_EVERY_MS = 1_000;

/** The named volumes of this node. Does nothing until the first assignments have arrived. */
export class NodeVolumes implements AsyncDisposable {
  /** Notified when the assignments, a folder or a container of a volume have changed. */
  readonly changes: Changes;
  readonly #modules: NodeVolumesModules;
  readonly #keepers = new Map<string, VolumeKeeper>();
  readonly #reporter: VolumeReporter;
  readonly #sizes: VolumeSizes;
  readonly #watch: Disposable;
  #assigned: NodeAssignments | undefined;
  #isStopped = false;

  constructor(modules: NodeVolumesModules) {
    const { disk, clock } = modules;
    this.#modules = modules;
    this.changes = new Changes(clock);
    const isExpected = (): boolean => (this.#assigned?.volumes.size ?? 0) > 0;
    this.#reporter = new VolumeReporter({
      ...modules,
      collect: () => this.#collect(),
      isExpected,
      isAwaited: () => isAwaited(this.#assigned),
    });
    const reconcile = (name: string): void => void this.#reconcile(name);
    this.#sizes = new VolumeSizes({
      ...modules,
      measure: (name) => disk.measure(name),
      onMeasured: reconcile,
    });
    this.#watch = disk.watch(reconcile);
  }

  /** The newest assignments; undefined until the first have arrived. */
  get assigned(): NodeAssignments | undefined {
    return this.#assigned;
  }

  /** Call this before the worker gets the same assignments. */
  assign(assigned: NodeAssignments): void {
    const before = this.#assigned;
    this.#assigned = assigned;
    this.#modules.sources?.assign(assigned);
    this.#modules.followers?.assign(assigned);
    if (before?.volumes !== assigned.volumes) {
      this.#claim(assigned);
      const known = before === undefined ? this.#modules.disk.names() : before.volumes.keys();
      for (const name of new Set([...known, ...assigned.volumes.keys()]))
        if (before === undefined || before.volumes.get(name) !== assigned.volumes.get(name))
          void this.#reconcile(name);
    }
    // Complete assignments come with a new `self`. Their manager may have been upgraded or restored from a backup.
    if (before?.self !== assigned.self || (isAwaited(assigned) && !isAwaited(before)))
      this.#reporter.repeat();
    this.changes.notify();
  }

  /** Returns why a task that is bound to the volume may not be prepared or started now. */
  async objection(name: string): Promise<Objection | undefined> {
    const { disk } = this.#modules;
    const local = await disk.read(name);
    if (this.#assigned === undefined)
      return { isFinal: false, reason: `waiting for a manager to confirm volume ${name}` };
    const { self, volumes } = this.#assigned;
    const objection = objectionTo(
      { self: self.nodeId, volume: volumes.get(name), local },
      disk.dataPath(name),
    );
    const keeper = this.#keepers.get(name);
    // A user may have deleted the folder, or put it back.
    if (JSON.stringify(local) !== JSON.stringify(keeper?.local)) void this.#reconcile(name);
    if (objection === undefined || keeper?.failure === undefined) return objection;
    return { ...objection, reason: `${objection.reason}: ${keeper.failure}` };
  }

  containers(name: string): VolumeContainer[] {
    return this.#modules.disk.containers(name);
  }

  /**
   * Returns the folder that the target of a move or standby copy may read in this phase. Throws FORBIDDEN for any other caller, and
   * FAILED_PRECONDITION if the folder cannot be copied.
   */
  async source(
    request: SourceRequest,
    signal: AbortSignal,
  ): Promise<{ dataPath: string; volume: AssignedVolume }> {
    const { clock, disk } = this.#modules;
    const untilMs = clock.monotonicMs() + ASSIGNMENTS_LAG_MS_MAX;
    const isDecided = (): boolean => this.#moving(request) !== undefined || clock.monotonicMs() >= untilMs;
    await this.changes.until(isDecided, CHECK_EVERY_MS, signal);
    // A folder that was just found gets its stamp in this pass.
    if (this.#moving(request) !== undefined) await this.#reconcile(request.volume);
    const volume = this.#moving(request);
    const operation = volume?.operation;
    if (volume && operation?.kind === 'move')
      return { dataPath: await readableData(volume, operation, disk), volume };
    if (volume && operation && isStagedFor(await disk.read(volume.id), operation))
      return { dataPath: disk.stagingPaths(volume.id).stagingPath, volume };
    throw new ShoalError(
      'FORBIDDEN',
      `volume ${request.volume}: the source knows of no copy to node ${request.peer} in the step ${request.phase}: check that it reaches a manager`,
    );
  }

  /** Tells waiters and managers of a change that the folders do not show. */
  announce(): void {
    this.changes.notify();
    void this.#reporter.now();
  }

  /** Resolves when the managers know that a user has removed the volume, or after a few seconds. */
  async announceRemoval(name: string): Promise<void> {
    await unlessLate(
      this.#reconcile(name).then(() => this.#reporter.now()),
      REMOVAL_REPORT_MS_MAX,
      this.#modules.clock,
    );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true;
    this.#watch[Symbol.dispose]();
    this.#sizes[Symbol.dispose]();
    await Promise.all([...this.#keepers.values()].map((keeper) => keeper[Symbol.asyncDispose]()));
    await this.#reporter[Symbol.asyncDispose]();
  }

  #moving({ volume: name, operationId, phase, peer }: SourceRequest): AssignedVolume | undefined {
    const volume = this.#assigned?.volumes.get(name);
    const { operation, data } = volume ?? {};
    const isSending =
      operation?.kind === 'move' ? PHASES[operation.step].stored === phase : operation?.step === 'replicate';
    return isSending &&
      operation?.id === operationId &&
      operation.nodeId === peer &&
      data?.nodeId === this.#assigned?.self.nodeId
      ? volume
      : undefined;
  }

  #claim(assigned: NodeAssignments): void {
    const { disk, log } = this.#modules;
    try {
      disk.claim(claimsOf(assigned));
    } catch (err) {
      log.warn('cannot store which volumes services use', { err });
    }
  }

  async #reconcile(name: string): Promise<void> {
    const first = this.#assigned;
    if (first === undefined || this.#isStopped) return;
    const keeper: VolumeKeeper =
      this.#keepers.get(name) ??
      new VolumeKeeper(name, {
        ...this.#modules,
        assigned: () => this.#assigned ?? first,
        onProgress: () => this.#reporter.soon(),
        onReconciled: () => this.#reconciled(name, keeper),
      });
    this.#keepers.set(name, keeper);
    await keeper.reconcile();
  }

  #reconciled(name: string, keeper: VolumeKeeper): void {
    if (this.#isStopped) return;
    const folder = keeper.local?.folder;
    const isAssigned = this.#assigned?.volumes.has(name) === true;
    const isMeasured = isAssigned && folder !== undefined && folder.content !== 'missing';
    this.#sizes.track(name, isMeasured ? JSON.stringify(folder.stamp ?? {}) : undefined);
    if (!isAssigned && keeper.isIdle) this.#keepers.delete(name);
    this.announce();
  }

  #reportOf(name: string, keeper: VolumeKeeper): ReportedVolume | undefined {
    const [report, logSource] = [keeper.report(this.#sizes.of(name)), this.#modules.sources?.report(name)];
    const logCopies = this.#modules.followers?.report(name) ?? [];
    if (report === undefined && logCopies.length === 0) return undefined;
    return {
      name,
      asides: [],
      ...report,
      ...(report && logSource && { logSource }),
      ...(logCopies.length > 0 && { logCopies }),
    };
  }

  /** Returns undefined until every name has been read: the managers take a name that a report leaves out as gone. */
  #collect(): ReportedVolume[] | undefined {
    const [assigned, keepers] = [this.#assigned?.volumes, [...this.#keepers]];
    if (assigned === undefined || this.#isStopped || keepers.some(([, { local }]) => local === undefined))
      return undefined;
    const all = keepers.flatMap(([name, keeper]) => this.#reportOf(name, keeper) ?? []);
    if (all.length <= LIMITS.volumesPerNodeMax) return all;
    const rank = ({ name, folder }: ReportedVolume): number =>
      assigned.get(name)?.users.length || folder?.stamp || assigned.get(name)?.operation ? 0 : 1;
    return all.sort((a, b) => rank(a) - rank(b)).slice(0, LIMITS.volumesPerNodeMax);
  }
}

/** Whether the managers wait for a report of this node, even one that has not changed. */
function isAwaited(assigned: NodeAssignments | undefined): boolean {
  if (assigned === undefined) return false;
  const { nodeId } = assigned.self;
  return assigned.volumes
    .values()
    .some(({ data }) => (data?.isHeldBack && data.nodeId === nodeId) || isWitness(data, nodeId));
}

/** Lets any number of callers wait for the next change of something that they then read again. */
export class Changes {
  readonly #clock: Pick<Clock, 'timer'>;
  readonly #waiters = new Set<() => void>();
  #count = 0;

  constructor(clock: Pick<Clock, 'timer'>) {
    this.#clock = clock;
  }

  notify(): void {
    this.#count++;
    for (const wake of this.#waiters) wake();
  }

  /** Calls `check` after each change, and at least every `everyMs`, until it returns true. Rejects if the signal aborts. */
  async until(check: () => boolean | Promise<boolean>, everyMs: number, signal: AbortSignal): Promise<void> {
    for (;;) {
      signal.throwIfAborted();
      const seen = this.#count;
      if (await check()) return;
      if (seen === this.#count && !signal.aborted) await this.#next(everyMs, signal);
    }
  }

  async #next(ms: number, signal: AbortSignal): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    const wake = (): void => resolve();
    const cancel = this.#clock.timer(ms, wake);
    signal.addEventListener('abort', wake);
    this.#waiters.add(wake);
    await promise;
    this.#waiters.delete(wake);
    signal.removeEventListener('abort', wake);
    cancel();
  }
}
