import assert from 'node:assert/strict';
import { mkdirSync, readdirSync, renameSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { runCommand, runIgnoringErrors } from '#deploy/local/lan.ts';
import { cutPowerOf } from '#test/support/power-loss.ts';

const DISK_SIZE = '400M';

/** An ext4 file system in a file, so that its faults do not reach the machine's disk. */
export class Disk implements AsyncDisposable {
  readonly #file: string;
  readonly #target: string;
  readonly #size: string;
  #hasPower = true;

  private constructor(file: string, target: string, size: string) {
    this.#size = size;
    this.#file = file;
    this.#target = target;
  }

  /** Creates the file system in `file` and mounts it at `target`. */
  static async create(file: string, target: string, size = DISK_SIZE): Promise<Disk> {
    const disk = new Disk(file, target, size);
    await disk.format();
    return disk;
  }

  /** Mounts a new, empty file system. The disk must not be mounted. */
  async format(): Promise<void> {
    rmSync(this.#file, { force: true });
    await runCommand(['mkfs.ext4', '-q', '-m0', this.#file, this.#size]);
    await this.#mount();
    assert.deepEqual(readdirSync(this.#target), [], `the new disk at ${this.#target} is not empty`);
  }

  /** Large blocks fill the disk quickly, small ones take the rest. */
  async fill(): Promise<void> {
    for (const size of ['1M', '1k'])
      await runIgnoringErrors(['dd', 'if=/dev/zero', `of=${this.#filler(size)}`, `bs=${size}`]);
  }

  unfill(): void {
    for (const size of ['1M', '1k']) rmSync(this.#filler(size), { force: true });
  }

  /** Blocks every write until `resume`. */
  async stall(): Promise<void> {
    await runCommand(['fsfreeze', '--freeze', this.#target]);
  }

  async resume(): Promise<void> {
    await runIgnoringErrors(['fsfreeze', '--unfreeze', this.#target]);
  }

  /** Discards all data that was not synced, as a loss of power does. */
  cutPower(): void {
    if (this.#hasPower) cutPowerOf(this.#target);
    this.#hasPower = false;
  }

  /** Mounts what the disk kept after `cutPower`. A copy, because another mount namespace may hold the old mount. */
  async restorePower(): Promise<void> {
    await runCommand(['cp', '--sparse=always', this.#file, `${this.#file}.new`]);
    renameSync(`${this.#file}.new`, this.#file);
    await this.#mount();
  }

  /** Copies the disk as it is now, as a provider's snapshot of a running server does. */
  async takeSnapshot(): Promise<void> {
    await this.stall();
    try {
      await runCommand(['cp', '--sparse=always', this.#file, `${this.#file}.other`]);
    } finally {
      await this.resume();
    }
  }

  /** Exchanges the disk and its snapshot. The disk must not be mounted. */
  swapWithSnapshot(): void {
    renameSync(this.#file, `${this.#file}.new`);
    renameSync(`${this.#file}.other`, this.#file);
    renameSync(`${this.#file}.new`, `${this.#file}.other`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.resume();
    await runIgnoringErrors(['umount', '--recursive', '--lazy', this.#target]);
  }

  async #mount(): Promise<void> {
    mkdirSync(this.#target, { recursive: true });
    await runCommand(['mount', '-o', 'loop', this.#file, this.#target]);
    this.#hasPower = true;
    rmSync(join(this.#target, 'lost+found'), { recursive: true, force: true });
  }

  #filler(blockSize: string): string {
    return join(this.#target, `filler-${blockSize}`);
  }
}
