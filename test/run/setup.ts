import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { REPO } from './files.ts';

/** Runs `deploy/setup`. If that fails, it has said why, and this process ends. */
export function setUp(option: '--test' | '--release'): void {
  const { status } = spawnSync(join(REPO, 'deploy/setup'), [option], { stdio: 'inherit' });
  if (status !== 0) process.exit(1);
}
