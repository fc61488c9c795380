import type { Log } from '#proto/base/log.ts';
import type { ServeOpts } from '#proto/http/server.ts';
import { writeReply } from '#proto/http/write-reply.ts';

const FILE = /^\/(assets\/[^?]*)?(?=\?|$)/;

/** Answers requests for the console's files before the gate: the page must load without a login, and without a leader. */
export function consoleFiles(log: Log): NonNullable<ServeOpts['intercept']> {
  return ({ method, url = '', headers }, response) => {
    const path = FILE.exec(url)?.[0];
    if (path === undefined || (method !== 'GET' && method !== 'HEAD')) return undefined;
    // Loaded on demand: many clusters use the port for commands only.
    return import('./files.ts')
      .then(async ({ consoleFile }) => writeReply(response, await consoleFile(path, headers)))
      .catch((err: unknown) => {
        log.error('cannot send a file of the console', { path, err });
        response.destroy();
      });
  };
}
