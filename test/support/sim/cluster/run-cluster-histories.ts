import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ExecutionContext } from 'ava';

const MAIN = join(import.meta.dirname, '../../../sim/main.ts');

interface Histories {
  readonly kind?: 'cluster' | 'deployments';
  readonly from: number;
  readonly histories: number;
}

/** Runs histories of `npm run sim` from this seed on. Fails with the output if one has a violation. */
export async function runClusterHistories(
  t: ExecutionContext,
  { kind = 'cluster', from, histories }: Histories,
): Promise<void> {
  const args = [`--${kind}`, '--from', `${from}`, '--seeds', `${histories}`];
  const { stdout } = await promisify(execFile)(process.execPath, [MAIN, ...args]).catch((error) => {
    throw new Error(`${error.stdout}${error.stderr}`, { cause: error });
  });
  t.log(stdout.trim());
  t.regex(stdout, new RegExp(`^${histories} of ${histories} histories, nothing wrong`, 'm'));
}
