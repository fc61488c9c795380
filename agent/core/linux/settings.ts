import { readdirSync } from 'node:fs';
import { maybeReadText } from './files/maybe-read.ts';

/** Reads a kernel setting by its path below /proc/sys; returns undefined if it does not exist. */
export function readSetting(path: string): string | undefined {
  return maybeReadText(`/proc/sys/${path}`, 'latin1')?.trim();
}

/** Returns the number of open file descriptors of this process. */
export function openFileCount(): number {
  return readdirSync('/proc/self/fd').length;
}
