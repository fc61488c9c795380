import { execFile } from 'node:child_process';
import { join } from 'node:path';

/** Runs a command in a root folder. */
export const ENTER = join(import.meta.dirname, 'enter');
/** As NODE_OPTIONS, lets Node pass for that of a Mac. */
export const AS_MAC = `--import=${join(import.meta.dirname, 'as-mac.ts')}`;

export interface Ended {
  readonly code: number | null;
  /** Both outputs. */
  readonly text: string;
}

export function runToEnd(
  [program = '', ...args]: readonly string[],
  opts: { readonly cwd?: string; readonly env?: NodeJS.ProcessEnv } = {},
): Promise<Ended> {
  return new Promise((resolve) => {
    const child = execFile(program, args, { ...opts, maxBuffer: 64 << 20 }, (_error, out, err) =>
      resolve({ code: child.exitCode, text: (out + err).trim() }),
    );
    child.stdin?.end();
  });
}
