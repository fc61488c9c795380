import type { IdentityLock, NodeIdentity } from '#agent/session/identity.ts';
import { unlockSecret } from '#manager/ca/unlock-key.ts';
import type { StorageControl } from '#manager/consensus/consensus.ts';
import { machineDisk } from '#manager/consensus/log/disk.ts';
import {
  addKey,
  areKeysLocked,
  dropOldKeys,
  findKeyLock,
  relockKeys,
  unfinishedRotation,
} from '#manager/consensus/log/keys.ts';
import type { Store } from '#manager/store/view.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';

const INNER_BYTES = 32;

export interface ManagerLockModules {
  readonly identity: NodeIdentity;
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly storage: Pick<StorageControl, 'rotateKey'>;
  readonly random: Pick<Random, 'bytes'>;
  readonly log: Log;
}

/**
 * Applies the cluster's autolock setting to a manager's state on disk. The data keys are encrypted with a secret; the
 * secret, stored with the node's key, is encrypted with the cluster's unlock key. Each change encrypts everything anew, so
 * an old key opens only old copies of the disk.
 */
export class ManagerLock implements AsyncDisposable {
  readonly #stateDir: string;
  readonly #modules: ManagerLockModules;
  readonly #unsubscribe: () => void;
  #turn: Promise<void> = Promise.resolve();
  /** Key rotations run one after the other. */
  #rotation: Promise<void> = Promise.resolve();
  #stopped = false;

  constructor(stateDir: string, modules: ManagerLockModules) {
    this.#stateDir = stateDir;
    this.#modules = modules;
    this.#unsubscribe = modules.store.subscribe(({ events }) => {
      if (events.some(({ table }) => table === 'cluster')) this.#follow();
    });
    this.#follow();
    if (unfinishedRotation(machineDisk, stateDir, openingLock(modules.identity, stateDir)))
      this.#rotateSoon();
  }

  /** Encrypts everything on disk with a new key; resolves when nothing encrypted with the old key is left. */
  rotateKey(): Promise<void> {
    const rotated = this.#rotation.then(() => this.#rotate());
    this.#rotation = rotated.catch(() => undefined);
    return rotated;
  }

  /** Stops a rotation in progress; the next start continues it. */
  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopped = true;
    this.#unsubscribe();
    await this.#turn;
  }

  #follow(): void {
    this.#turn = this.#turn
      .then(() => this.#applySetting())
      .catch((error: unknown) => {
        this.#modules.log.error('cannot apply the autolock setting to this manager’s keys', {
          err: error,
        });
      });
  }

  async #applySetting(): Promise<void> {
    const { cluster } = this.#modules.store.view();
    if (cluster === undefined) return;
    const { lock } = this.#modules.identity;
    if (cluster.unlockKey !== undefined) await this.#lock(unlockSecret(cluster.unlockKey), lock);
    else if (lock !== undefined) await this.#open();
  }

  /**
   * Locks the data keys. The identity is written first, with both the old and the new secret, so that the keys can be
   * decrypted after a crash between the two writes.
   */
  async #lock(secret: Uint8Array, before: IdentityLock | undefined): Promise<void> {
    const { identity, random, log } = this.#modules;
    const from = openingLock(identity, this.#stateDir);
    const isNew = !isSame(before?.secret, secret);
    const inner = isNew || before === undefined ? random.bytes(INNER_BYTES) : before.inner;
    if (isNew) await identity.lockWith({ secret, inner, ...(from && { before: from }) });
    if (isNew || !isSame(from, inner) || !areKeysLocked(machineDisk, this.#stateDir)) {
      relockKeys(machineDisk, this.#stateDir, { from, to: inner }, random);
    }
    if (!isNew) return;
    log.info('autolock is on: a restart of this manager needs the unlock key');
    this.#rotateSoon();
  }

  /** Turns autolock off. The data keys are written first: unencrypted, they need no secret from the identity. */
  async #open(): Promise<void> {
    const { identity, random, log } = this.#modules;
    const from = openingLock(identity, this.#stateDir);
    relockKeys(machineDisk, this.#stateDir, { from, to: undefined }, random);
    await identity.lockWith(undefined);
    log.info('autolock is off: a restart of this manager needs no key');
    this.#rotateSoon();
  }

  #rotateSoon(): void {
    this.rotateKey().catch((error: unknown) => {
      if (this.#stopped) return;
      this.#modules.log.error('cannot finish the rotation of this manager’s data key', { err: error });
    });
  }

  async #rotate(): Promise<void> {
    const { identity, storage, random } = this.#modules;
    if (this.#stopped) return;
    const lock = openingLock(identity, this.#stateDir);
    const key =
      unfinishedRotation(machineDisk, this.#stateDir, lock) ??
      addKey(machineDisk, this.#stateDir, lock, random);
    await storage.rotateKey(key);
    if (this.#stopped) return;
    dropOldKeys(machineDisk, this.#stateDir, openingLock(identity, this.#stateDir), random);
  }
}

/** Returns the secret that decrypts the data keys, from an unlocked identity; undefined if the keys are not encrypted. */
export function openingLock({ lock }: Pick<NodeIdentity, 'lock'>, stateDir: string): Uint8Array | undefined {
  if (lock === undefined) return undefined;
  const locks = lock.before === undefined ? [lock.inner] : [lock.inner, lock.before];
  return findKeyLock(machineDisk, stateDir, locks);
}

function isSame(a: Uint8Array | undefined, b: Uint8Array): boolean {
  return a !== undefined && Buffer.from(a).equals(b);
}
