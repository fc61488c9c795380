import { execFileSync } from 'node:child_process';

/** Makes a folder a Git checkout that tracks all files that it does not ignore. */
export function trackAll(cwd: string): void {
  execFileSync('git', ['init', '-q'], { cwd });
  execFileSync('git', ['add', '-A'], { cwd });
}
