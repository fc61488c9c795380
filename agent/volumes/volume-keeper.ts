import { Coalescer } from '#proto/base/coalescer.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { AssignedOperation, AssignedVolume, ReportedVolume } from '#proto/types/volumes/assigned.ts';
import { PHASES } from '#proto/types/volumes/phases.ts';
import { awaitsWitnesses } from '#proto/types/volumes/rules.ts';
import type { FolderSize } from '#proto/types/volumes/volume.ts';
import type { LocalVolume, VolumeContainer } from './disk.ts';
import { Marker } from './marker.ts';
import { type PhaseModules, PhaseRun } from './phase-run.ts';
import {
  expiringAsides,
  type FolderChange,
  hasCurrentData,
  hasUnexplainedStaging,
  isOutdated,
  nextChange,
  ownOperation,
  type VolumeFacts,
} from './plan/next-change.ts';
import { reportOf } from './plan/report.ts';
import { assertSafe } from './plan/safety.ts';

export interface KeeperModules extends PhaseModules {
  readonly assigned: () => Pick<NodeAssignments, 'self' | 'volumes'>;
  /** Stops the tasks on this node that are bound to the volume. */
  readonly stopTasks: (volume: AssignedVolume, signal: AbortSignal) => Promise<void>;
  /** Absent where only tasks have containers, and all are bound. */
  readonly containers?: Readonly<Record<'restart' | 'stop', (id: string) => Promise<void>>>;
  readonly onProgress: () => void;
  /** Called after each pass. */
  readonly onReconciled: () => void;
}

/** How long the source of a move keeps its copy. */
const COPY_KEPT_MS = 24 * 3_600_000;
/** A manager that is behind learns of a commit within this time. After it, the folder is set aside, so that users see it. */
const UNEXPLAINED_STAGING_MS = 10 * 60_000;
const RETRY_MS = 5_000;
/** The wall clock may be set, and a container may use an aside that has expired. */
const EXPIRY_CHECK_MS = 3_600_000;
/** More changes than one pass can need: the disk does not do as it is told. */
const CHANGES_MAX = 10;

/** Reconciles the folders of one name with the assignments, and runs this node's phase of the volume's operation. */
export class VolumeKeeper implements AsyncDisposable {
  readonly #name: string;
  readonly #modules: KeeperModules;
  readonly #passes = new Coalescer(() => this.#pass());
  readonly #stopping = new AbortController();
  readonly #marker: Marker;
  /** The containers that still read a folder that was set aside. */
  #staleReaders: VolumeContainer[] = [];
  #local: LocalVolume | undefined;
  #phase: PhaseRun | undefined;
  #failure: string | undefined;
  #unexplainedSinceMs: number | undefined;
  #cancelTimer: (() => void) | undefined;
  #isPassDue = false;

  constructor(name: string, modules: KeeperModules) {
    this.#name = name;
    this.#modules = modules;
    this.#marker = new Marker(name, modules);
  }

  /** Resolves after a pass that began after this call. Never rejects: a failed pass is repeated later. */
  reconcile(): Promise<void> {
    this.#isPassDue = true;
    this.#marker.noteWriters();
    return this.#passes.run();
  }

  /** What the node had at the last pass; undefined before the end of the first. */
  get local(): LocalVolume | undefined {
    return this.#local;
  }

  /** Why the last pass failed. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /** Whether the node has nothing under the name, and nothing is left to do. */
  get isIdle(): boolean {
    const isBusy = this.#isPassDue || this.#phase !== undefined || this.#failure !== undefined;
    const { folder, hasDriver, staging, standby, removed, asides = [] } = this.#local ?? {};
    return !isBusy && !folder && !hasDriver && !staging && !standby && !removed && asides.length === 0;
  }

  report(size: FolderSize | undefined): ReportedVolume | undefined {
    if (this.#local === undefined) return undefined;
    const facts = this.#facts(this.#local);
    const status = this.#phase?.performs(ownOperation(facts)) ? this.#phase.status : undefined;
    return reportOf(this.#name, facts, { status, size });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the agent is stopping'));
    await this.#passes.idle();
    this.#cancelTimer?.();
    await this.#phase?.[Symbol.asyncDispose]();
  }

  #facts(local: LocalVolume): VolumeFacts {
    const { self, volumes } = this.#modules.assigned();
    return { self: self.nodeId, volume: volumes.get(this.#name), local };
  }

  async #pass(): Promise<void> {
    this.#isPassDue = false;
    if (this.#stopping.signal.aborted) return;
    const { clock, log, onReconciled } = this.#modules;
    this.#cancelTimer?.();
    let againMs = RETRY_MS;
    try {
      const changed = await this.#changeFolders();
      this.#maybeRenewReaders(changed);
      const facts = await this.#marker.maybeAdvance(changed, this.#beginsCopy(changed));
      this.#local = facts.local;
      this.#maybeBeginPhase(facts);
      againMs = Math.min(await this.#expire(facts), this.#marker.waitMs);
      this.#failure = undefined;
    } catch (err) {
      if (this.#failure !== messageOf(err))
        log.warn('cannot reconcile a volume, retrying', { volume: this.#name, err });
      this.#failure = messageOf(err);
      // An unreadable folder must not hold up the reports of the others.
      this.#local ??= { asides: [] };
    }
    if (Number.isFinite(againMs)) this.#cancelTimer = clock.timer(againMs, () => void this.reconcile());
    onReconciled();
  }

  /** Returns the facts that need no further change. */
  async #changeFolders(): Promise<VolumeFacts> {
    for (let count = 0; count < CHANGES_MAX; count++) {
      const facts = this.#facts(await this.#modules.disk.read(this.#name));
      this.#local = facts.local;
      if (this.#phase !== undefined && !this.#phase.performs(ownOperation(facts))) {
        await this.#phase[Symbol.asyncDispose]();
        this.#phase = undefined;
        continue;
      }
      const change = nextChange(facts) ?? this.#overdueStaging(facts);
      if (change !== undefined) assertSafe(change, facts);
      await this.#maybeStopTasks(facts, change);
      if (change === undefined) return facts;
      await this.#apply(change, facts);
    }
    throw new Error(`the directories of volume ${this.#name} still differ after ${CHANGES_MAX} changes`);
  }

  /** An outdated folder stays in place if a file system is mounted in it, but its tasks stop all the same. */
  async #maybeStopTasks(facts: VolumeFacts, change: FolderChange | undefined): Promise<void> {
    const losesFolder = change?.kind === 'setAside' || change?.kind === 'remove' || isOutdated(facts);
    if (losesFolder && facts.volume) await this.#modules.stopTasks(facts.volume, this.#stopping.signal);
  }

  #overdueStaging(facts: VolumeFacts): FolderChange | undefined {
    const nowMs = this.#modules.clock.monotonicMs();
    this.#unexplainedSinceMs = hasUnexplainedStaging(facts) ? (this.#unexplainedSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.#unexplainedSinceMs ?? nowMs) < UNEXPLAINED_STAGING_MS) return undefined;
    return { kind: 'setStagingAside', generation: facts.local.staging?.stamp.generation ?? 0 };
  }

  async #apply(change: FolderChange, { volume }: VolumeFacts): Promise<void> {
    const { disk, clock, log } = this.#modules;
    const name = this.#name;
    log[change.kind === 'keepAsStandby' ? 'debug' : 'info']('changing the directories of a volume', {
      volume: name,
      change: change.kind,
    });
    switch (change.kind) {
      case 'stamp':
        return await disk.stamp(name, change.stamp, volume?.labels);
      case 'setAside':
        return await this.#setAside(change);
      case 'promoteStaging':
        return await disk.promoteStaging(name, volume?.labels);
      case 'setStagingAside':
        return await disk.setStagingAside(name, { generation: change.generation, sinceMs: clock.wallMs() });
      case 'remove':
        return await this.#removeEmpty(change);
      case 'removeStaging':
        return await disk.removeStaging(name);
      case 'keepAsStandby':
        return await disk.keepAsStandby(name);
      case 'promoteStandby':
        return await disk.promoteStandby(name, change.stamp, volume?.labels);
      case 'setStandbyAside':
        return await disk.setStandbyAside(name, { generation: change.generation, sinceMs: clock.wallMs() });
      case 'removeStandby':
        return await disk.removeStandby(name);
      case 'forgetRemoval':
        return disk.forgetRemoval(name);
    }
  }

  /** A container that still runs keeps the folder, and may write what no copy has. */
  async #setAside({
    generation,
    isCopied,
    lossId,
    mark,
  }: Omit<Extract<FolderChange, { kind: 'setAside' }>, 'kind'>): Promise<void> {
    const { disk, clock } = this.#modules;
    const sinceMs = clock.wallMs();
    const expiry = isCopied && !this.#isInUse() ? { untilMs: sinceMs + COPY_KEPT_MS } : {};
    await disk.setAside(this.#name, {
      generation,
      sinceMs,
      ...expiry,
      ...(lossId && { lossId }),
      ...(mark && { mark }),
    });
    this.#staleReaders = disk.containers(this.#name).filter(({ isRunning, writes }) => isRunning && !writes);
  }

  /** Restarts readers with the new data, or stops them if that is on another node. A task that is not bound may keep its node's files. */
  #maybeRenewReaders(facts: VolumeFacts): void {
    const { containers, log } = this.#modules;
    const isHere = facts.volume?.data?.nodeId === facts.self;
    if (isHere && !hasCurrentData(facts)) return;
    for (const { id, name: container, taskId } of this.#staleReaders.splice(0)) {
      if (!isHere && taskId !== undefined) continue;
      const fields = { volume: this.#name, container, action: isHere ? 'restart' : 'stop' } as const;
      log.warn('a container reads the former files of a volume', fields);
      void containers?.[fields.action](id).catch((err: unknown) =>
        log.warn('cannot take the former files of a volume from a container', { ...fields, err }),
      );
    }
  }

  /** Reads the folder again, because a task may have written to it while it stopped. */
  async #removeEmpty({ generation }: { generation: number }): Promise<void> {
    const { disk } = this.#modules;
    const { folder } = await disk.read(this.#name);
    if (folder?.content === 'files' || this.#isInUse()) await this.#setAside({ generation, isCopied: false });
    else await disk.remove(this.#name);
  }

  #isInUse(): boolean {
    return this.#modules.disk.containers(this.#name).some(({ isRunning }) => isRunning);
  }

  /** Returns the operation whose phase may begin now. A copy of data that may be old must wait, like the tasks. */
  #dueOperation(facts: VolumeFacts): AssignedOperation | undefined {
    const operation = ownOperation(facts);
    if (this.#phase !== undefined || operation === undefined || operation.step === 'stop') return undefined;
    return awaitsWitnesses(facts.volume?.data) && PHASES[operation.step].work === 'read'
      ? undefined
      : operation;
  }

  /** Whether the next phase fixes the moment of a standby copy or a backup. */
  #beginsCopy(facts: VolumeFacts): boolean {
    const { work, completesStaging, isFinal } = PHASES[this.#dueOperation(facts)?.step ?? 'stop'];
    return work === 'read' && Boolean(completesStaging ?? isFinal);
  }

  #maybeBeginPhase(facts: VolumeFacts): void {
    const operation = this.#dueOperation(facts);
    if (operation === undefined || facts.volume === undefined) return;
    this.#phase = new PhaseRun(facts.volume, operation, {
      ...this.#modules,
      markWrites: () => this.#marker.advanceIfWritten(facts),
      onEnd: () => void this.reconcile(),
    });
  }

  /** Deletes the asides that have expired. Returns the time until the next pass; Infinity if nothing waits for a time. */
  async #expire(facts: VolumeFacts): Promise<number> {
    const { disk, clock, log } = this.#modules;
    const waitsMs = this.#unexplainedSinceMs === undefined ? [] : [UNEXPLAINED_STAGING_MS];
    for (const aside of expiringAsides(facts)) {
      const leftMs = (aside.untilMs ?? 0) - clock.wallMs();
      waitsMs.push(leftMs > 0 ? Math.min(leftMs, EXPIRY_CHECK_MS) : EXPIRY_CHECK_MS);
      if (leftMs > 0) continue;
      await disk.removeAside(this.#name, aside).catch((err: unknown) => {
        log.warn('cannot delete the former copy of a volume, retrying', { path: aside.path, err });
      });
      this.#local = await disk.read(this.#name);
    }
    return Math.min(...waitsMs);
  }
}
