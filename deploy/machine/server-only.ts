import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Command } from 'commander';
import { refused } from '#proto/base/errors.ts';

const DAEMON_PARTS = join(import.meta.dirname, '../../agent');

/** Lets a command refuse where it cannot work: on another system than Linux, and in the package of the client. */
export function requireServer(command: Command): Command {
  return command.hook('preAction', () => {
    if (process.platform === 'linux' && existsSync(DAEMON_PARTS)) return;
    const found = process.platform === 'linux' ? 'only the client' : process.platform;
    throw refused(
      `"shoal ${command.name()}" works on the machine where it runs, and needs Linux with Shoal's whole package: found ${found}. Run it on a server`,
    );
  });
}
