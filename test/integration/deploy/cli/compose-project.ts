import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { ExecutionContext } from 'ava';

/** The environment of a user who has no variables that Compose files could read. */
export const COMPOSE_ENV: NodeJS.ProcessEnv = {
  PATH: process.env.PATH,
  DOCKER_CONFIG: process.env['DOCKER_CONFIG'],
  HOME: '/srv/user',
};

/** Writes files, by their relative paths, to a new folder named `shop`. */
export function writeProject(
  t: ExecutionContext,
  files: Readonly<Record<string, string | Uint8Array>>,
): string {
  const parent = realpathSync(mkdtempSync(join(tmpdir(), 'shoal-compose-')));
  t.teardown(() => rmSync(parent, { recursive: true, force: true }));
  const folder = join(parent, 'shop');
  mkdirSync(folder);
  for (const [path, data] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), data);
  }
  return folder;
}
