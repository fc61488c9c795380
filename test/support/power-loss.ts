import { execFileSync } from 'node:child_process';
import { closeSync, mkdirSync, mkdtempSync, openSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { lastErrno, libcFunction } from '#agent/core/linux/c-library.ts';

/** linux/ext4.h: EXT4_IOC_SHUTDOWN, with EXT4_GOING_FLAGS_NOLOGFLUSH. */
const SHUTDOWN = 0x8004587d;
const NO_LOG_FLUSH = 2;

const ioctl = libcFunction('int ioctl(int, unsigned long, const uint32_t *)');

/** From now on nothing of the ext4 file system at this path reaches its disk, and every call on it fails. */
export function cutPowerOf(path: string): void {
  const folder = openSync(path, 'r');
  const result = ioctl(folder, SHUTDOWN, Uint32Array.of(NO_LOG_FLUSH));
  closeSync(folder);
  if (result !== 0) throw new Error(`cannot shut down ${path}: errno ${lastErrno()}`);
}

/** An ext4 file system in a file of its own, which can lose what was not synced. */
export class LosingDisk implements Disposable {
  readonly #folder = mkdtempSync(join(tmpdir(), 'shoal-test-power-'));
  readonly #file = join(this.#folder, 'disk');
  readonly path = join(this.#folder, 'mounted');

  constructor() {
    mkdirSync(this.path);
    execFileSync('mkfs.ext4', ['-q', this.#file, '64M'], { stdio: 'ignore' });
    this.#mount();
  }

  losePower(): void {
    cutPowerOf(this.path);
  }

  /** Mounts what has reached the disk. A copy, because another mount namespace may still hold the old file system. */
  boot(): void {
    execFileSync('umount', ['--lazy', this.path]);
    execFileSync('cp', ['--sparse=always', this.#file, `${this.#file}.copy`]);
    execFileSync('mv', [`${this.#file}.copy`, this.#file]);
    this.#mount();
  }

  [Symbol.dispose](): void {
    execFileSync('umount', ['--lazy', this.path]);
    rmSync(this.#folder, { recursive: true });
  }

  #mount(): void {
    execFileSync('mount', ['-o', 'loop', this.#file, this.path]);
  }
}
