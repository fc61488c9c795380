import type { StoreView } from '#manager/store/view.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { isSameStamp } from '#proto/types/volumes/rules.ts';
import type { OperationKind, Volume, VolumeOutcome, VolumeStamp } from '#proto/types/volumes/volume.ts';
import type { Files } from '#test/support/volumes/memory-disk.ts';
import { type Moment, whyUnreported } from './reported-losses.ts';

/** A running container with the folder that it got at its start. */
export interface Writer {
  readonly taskId: string;
  readonly service: string;
  readonly node: string;
  readonly volume: string;
  readonly stamp: VolumeStamp | undefined;
  readonly files: Files;
  readonly isRunning: () => boolean;
  readonly hasDisk: () => boolean;
  readonly isFrozen: () => boolean;
  /** Its packets are dropped. */
  readonly isSilent: () => boolean;
}

/** The generations of a volume that moves connect. A failover, a restore, a reset or a new volume begins another lineage. */
interface Lineage {
  /** Each write is a file. */
  readonly writes: Set<string>;
  readonly writers: Set<Writer>;
  /** When a failover or the leader replaced it. Later writes are lost, too. */
  dropped?: Moment;
}

/**
 * Records every write of every task, and checks the promises of volumes: never two writers, never an empty start after the
 * first, no write lost, no answer of an old task after a failover. Data is given up only by a user's command, or as its
 * labels say after the simulation has taken its node away. The writes that this drops must be reported.
 */
export class Ledger {
  /** The simulated repository: the files of the newest backup of each volume. */
  readonly backups = new Map<string, Files>();
  /** The files that each restore has read, by volume and operation. */
  readonly restored = new Map<string, Files>();
  /** Committed operations. */
  commits = 0;
  /** Whether the leader may replace the data that a volume has on a node. */
  isExcused: (name: string, kind: OperationKind, nodeId: NodeId) => boolean = () => false;
  readonly #now: () => Moment;
  /** The writes of which a client has learned. */
  readonly #confirmed = new Map<string, Moment>();
  readonly #violate: (violation: string) => void;
  readonly #lineages = new Map<string, Lineage>();
  readonly #permits = new Set<string>();
  /** The writes that each standby copy must have, by volume and operation. */
  readonly #copied = new Map<string, { readonly writes: ReadonlySet<string>; readonly era: number }>();
  /** The writers of the data that a failover has replaced under a lease. */
  readonly #replaced: Lineage['writers'][] = [];
  #rows = new Map<string, Volume>();
  #version = 0;
  #writeCount = 0;

  constructor(violate: (violation: string) => void, now: () => Moment) {
    this.#now = now;
    this.#violate = violate;
  }

  /** Records that a user has asked to replace or delete the data of a volume. */
  permit(name: string, kind: OperationKind): void {
    this.#permits.add(`${kind} ${name}`);
  }

  /** Follows the generations in the store. Every manager calls this with each version. */
  observe(view: StoreView): void {
    if (view.version <= this.#version) return;
    this.#version = view.version;
    const before = this.#rows;
    this.#rows = new Map([...view.volumes.all()].map((row) => [row.id, row]));
    for (const name of new Set([...before.keys(), ...this.#rows.keys()]))
      this.#rowChanged(name, before.get(name), this.#rows.get(name));
  }

  #rowChanged(name: string, before: Volume | undefined, after: Volume | undefined): void {
    const [was, is] = [before?.data?.stamp, after?.data?.stamp];
    const lineage = was && this.#lineages.get(keyOf(name, was));
    const { kind: current, step, id } = after?.operation ?? {};
    if (current === 'standby' && step === 'pause' && !this.#copied.has(`${name} ${id}`))
      this.#copied.set(`${name} ${id}`, { writes: new Set(lineage?.writes), era: this.#now().era });
    if (isSameStamp(was, is)) return;
    const isSameVolume = is !== undefined && was?.uid === is.uid;
    // A reset can begin and end in one transaction, so only its outcome tells who has caused it.
    const { kind, isAutomatic }: Commit = isSameVolume ? lastCommitOf(after) : { kind: 'remove' };
    if (isSameVolume) this.commits += 1;
    if (before && kind !== 'move' && lineage?.writes.size) this.#checkCause(before, kind, isAutomatic);
    if (is === undefined) return;
    const restored = kind === 'restore' ? this.restored.get(`${name} ${before?.operation?.id}`) : undefined;
    const copied = this.#copied.get(`${name} ${after?.data?.standbyId}`);
    if (kind === 'failover' && isAutomatic && lineage) this.#replaced.push(lineage.writers);
    this.#checkSilence();
    const fresh: Lineage = { writes: new Set(copied?.writes ?? restored?.keys()), writers: new Set() };
    this.#lineages.set(keyOf(name, is), (kind === 'move' && lineage) || fresh);
    const isLoss = kind === 'failover' || (kind !== 'move' && isAutomatic);
    if (!isLoss || !lineage) return;
    lineage.dropped = this.#now();
    for (const write of lineage.writes.difference(fresh.writes))
      this.#checkReported(name, was, write, [lineage.dropped, copied ?? lineage.dropped]);
  }

  #checkCause({ id: name, data }: Volume, kind: OperationKind | undefined, isAutomatic = false): void {
    const isAllowed = isAutomatic
      ? kind && data?.nodeId && this.isExcused(name, kind, data.nodeId)
      : this.#permits.has(`${kind} ${name}`);
    if (!isAllowed)
      this.#violate(
        `generation lost: no command and no fault of ${data?.nodeId} calls for the ${kind} of volume ${name}`,
      );
  }

  /** `ends` tell which clocks have dated the loss. */
  #checkReported(
    name: string,
    stamp: VolumeStamp,
    write: string,
    ends: readonly Pick<Moment, 'era'>[],
  ): void {
    const [row, moment] = [this.#rows.get(name), this.#confirmed.get(write)];
    if (moment === undefined || row?.data?.stamp.uid !== stamp.uid) return;
    const reason = whyUnreported(
      row,
      stamp,
      ends.every(({ era }) => era === moment.era) ? moment.atMs : undefined,
    );
    if (reason !== undefined) this.#violate(`loss unreported: ${write} of volume ${name}: ${reason}`);
  }

  /** Checks the folder of a container that has just started, and lets it write. */
  started(writer: Writer): void {
    const { taskId, service, node, volume } = writer;
    const what = `task ${taskId} on ${node}, volume ${volume}`;
    const lineage = this.#lineageOf(writer);
    if (lineage === undefined)
      return this.#violate(`empty start: ${what}: the folder is no generation of it`);
    // Different services may share a folder.
    const other = runningOf(lineage).find((each) => each.node !== node || each.service === service);
    if (other !== undefined)
      this.#violate(`two writers: ${what}: task ${other.taskId} runs on ${other.node}`);
    this.#checkFiles(what, lineage, writer.files);
    lineage.writers.add(writer);
    this.#write(writer);
  }

  /** A database writes until its last moment. */
  ended(writer: Writer): void {
    this.#write(writer);
    this.#lineageOf(writer)?.writers.delete(writer);
  }

  /** Lets all running containers write. Called right after files were read, when a write is most likely to be missed. */
  writeAll(): void {
    for (const lineage of new Set(this.#lineages.values()))
      for (const writer of runningOf(lineage)) if (!writer.isFrozen()) this.#write(writer);
    this.#checkSilence();
  }

  #checkSilence(): void {
    for (const { taskId, volume, isSilent } of this.#replaced.flatMap((writers) => runningOf({ writers })))
      if (!isSilent())
        this.#violate(`two writers: task ${taskId} answers after the failover of volume ${volume}`);
  }

  /** Checks that a volume's data has every write. */
  checkData(name: string, stamp: VolumeStamp, files: Files | undefined): void {
    const lineage = this.#lineages.get(keyOf(name, stamp));
    if (lineage !== undefined)
      this.#checkFiles(`volume ${name}`, lineage, files ?? new Map<string, string>());
  }

  #checkFiles(what: string, { writes }: Lineage, files: Files): void {
    const lost = [...writes].filter((id) => !files.has(id));
    const kind = files.size === 0 ? 'empty start' : 'write lost';
    if (lost.length > 0) this.#violate(`${kind}: ${what}: the folder lacks ${lost.join(', ')}`);
  }

  #write(writer: Writer): void {
    if (!writer.hasDisk()) return;
    const id = `write-${++this.#writeCount}`;
    writer.files.set(id, writer.taskId);
    const lineage = this.#lineageOf(writer);
    lineage?.writes.add(id);
    if (!writer.isSilent()) this.#confirmed.set(id, this.#now());
    if (lineage?.dropped && writer.stamp)
      this.#checkReported(writer.volume, writer.stamp, id, [lineage.dropped]);
  }

  #lineageOf({ volume, stamp }: Writer): Lineage | undefined {
    return stamp && this.#lineages.get(keyOf(volume, stamp));
  }
}

function keyOf(name: string, { uid, generation }: VolumeStamp): string {
  return `${name} ${uid} ${generation}`;
}

function runningOf({ writers }: Pick<Lineage, 'writers'>): Writer[] {
  return [...writers].filter(({ isRunning }) => isRunning());
}

type Commit = Partial<Pick<VolumeOutcome, 'kind' | 'isAutomatic'>>;

function lastCommitOf(volume: Volume | undefined): Commit {
  if (volume?.data?.isKept) return { kind: 'restore' };
  return (
    volume?.outcomes.findLast(
      ({ kind, error }) => error === undefined && kind !== 'backup' && kind !== 'standby',
    ) ?? {}
  );
}
