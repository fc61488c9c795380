import { ShoalError } from '#proto/base/errors.ts';
import { mayHoldLoss, unacknowledgedText } from '#proto/types/volumes/losses.ts';
import type { OperationKind, VolumeStamp, WriteLoss } from '#proto/types/volumes/volume.ts';
import type { JsonTable } from '../state.ts';

/** What the swarm needs of a volume of this node. */
export interface VolumeClaim {
  /** A service names the volume. */
  readonly isNamed: boolean;
  /** Present if this node has the data that tasks follow. */
  readonly stamp?: VolumeStamp;
  readonly operation?: OperationKind;
  /** The operation copies the last changes, so no container may begin to write. */
  readonly isFrozen?: boolean;
  /** The losses that are not acknowledged. The volume stays, and so do the folders with their writes. */
  readonly losses?: readonly WriteLoss[];
}

/** The connection to the swarm, while this node's swarm services run. */
export interface ClaimSource {
  /** Whether the claims come from a manager that this node can reach now. */
  isCurrent(): boolean;
  /** Resolves when the managers know that a volume was removed, or earlier if they are unreachable. Never rejects. */
  announceRemoval(name: string): Promise<void>;
}

/** Keys in the engine's database. */
const CLAIMS = 'volume-claims';
const REMOVALS = 'removed-volumes';

/**
 * The swarm's claims on this node's volumes, and the removals that the managers must learn of. Both are stored, because they
 * also hold after a restart and while the swarm is locked.
 */
export class VolumeClaims {
  readonly #facts: JsonTable<unknown>;
  #claims: ReadonlyMap<string, VolumeClaim>;
  #removals: ReadonlyMap<string, VolumeStamp>;
  #source: ClaimSource | undefined;

  constructor(facts: JsonTable<unknown>) {
    this.#facts = facts;
    this.#claims = new Map(facts.get(CLAIMS) as [string, VolumeClaim][] | undefined);
    this.#removals = new Map(facts.get(REMOVALS) as [string, VolumeStamp][] | undefined);
  }

  connect(source: ClaimSource): Disposable {
    this.#source = source;
    return { [Symbol.dispose]: () => (this.#source = undefined) };
  }

  /** Replaces all claims. If they cannot be stored, throws, and they hold until the daemon ends. */
  replace(claims: ReadonlyMap<string, VolumeClaim>): void {
    this.#claims = claims;
    this.#store(CLAIMS, claims);
  }

  /** Whether this node has the data that tasks follow. */
  hasData(name: string): boolean {
    return this.#claims.get(name)?.stamp !== undefined;
  }

  /** Whether this node has the data that the tasks of an existing service follow. */
  isNeeded(name: string): boolean {
    return this.hasData(name) && this.#claims.get(name)?.isNamed === true;
  }

  /** Whether the claims can change now. */
  get areCurrent(): boolean {
    return this.#source?.isCurrent() === true;
  }

  /** Whether `prune` must leave the volume. Without managers, a service may have begun to name any followed volume. */
  keeps(name: string): boolean {
    const claim = this.#claims.get(name);
    if (claim === undefined) return false;
    const mayBeNamed = claim.stamp !== undefined && !this.areCurrent;
    return claim.isNamed || claim.operation !== undefined || claim.losses !== undefined || mayBeNamed;
  }

  /** Throws CONFLICT if no container may begin to write to the volume now. */
  requireWritable(name: string): void {
    const claim = this.#claims.get(name);
    if (claim?.isFrozen) throw busy(`volume ${name}`, name, claim);
  }

  /** Throws CONFLICT if a user may not remove the volume now. */
  requireRemovable(name: string, aside?: { readonly of: string; readonly generation: number }): void {
    const claim = this.#claims.get(name);
    if (claim?.operation !== undefined) throw busy(`remove ${name}`, name, claim);
    if (this.isNeeded(name))
      throw new ShoalError(
        'CONFLICT',
        `remove ${name}: volume is in use by a service of the cluster, even while that has no task. To delete the data, remove the service first. "shoal volume reset ${name}" gives it an empty volume`,
      );
    const owner = aside?.of ?? name;
    if (this.#claims.get(owner)?.losses?.some((loss) => aside === undefined || mayHoldLoss(loss, aside)))
      throw new ShoalError('CONFLICT', `remove ${name}: ${unacknowledgedText(owner)}`);
  }

  /** Call this before the record of a volume that a user removes is deleted. */
  noteRemoval(name: string): void {
    const claim = this.#claims.get(name);
    if (claim?.stamp !== undefined) this.#setRemovals([...this.#removals, [name, claim.stamp]]);
  }

  async announceRemoval(name: string): Promise<void> {
    await this.#source?.announceRemoval(name);
  }

  /** The stamps of followed volumes that users have removed, by name. */
  get removals(): ReadonlyMap<string, VolumeStamp> {
    return this.#removals;
  }

  forgetRemoval(name: string): void {
    this.#setRemovals([...this.#removals].filter(([other]) => other !== name));
  }

  #setRemovals(entries: readonly (readonly [string, VolumeStamp])[]): void {
    const removals = new Map(entries);
    this.#store(REMOVALS, removals);
    this.#removals = removals;
  }

  #store(key: string, values: ReadonlyMap<string, unknown>): void {
    if (JSON.stringify(this.#facts.get(key) ?? []) !== JSON.stringify([...values]))
      this.#facts.put(key, [...values]);
  }
}

function busy(subject: string, name: string, { operation }: VolumeClaim): ShoalError {
  const remedy = `try again when it has ended, or end it with "shoal volume cancel ${name}"`;
  return new ShoalError('CONFLICT', `${subject}: a ${operation} of the volume is under way: ${remedy}`);
}
