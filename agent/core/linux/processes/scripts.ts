import { basename } from 'node:path';
import { maybeReadText } from '../files/maybe-read.ts';

/** Whether one of these processes interprets a script of this name. The kernel gives the interpreter the script as its first argument. */
export function runsScript(pids: readonly number[], script: string): boolean {
  return pids.some((pid) => {
    const [, first] = (maybeReadText(`/proc/${pid}/cmdline`) ?? '').split('\0');
    return first !== undefined && basename(first) === basename(script);
  });
}
