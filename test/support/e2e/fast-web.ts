import { existsSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { E2eCluster } from './e2e-cluster.ts';

/** Answers `GET /` with two bytes. In contrast to busybox, no request needs a process. */
const SERVER = `require('node:net')
  .createServer((socket) => {
    socket.on('error', () => undefined).once('data', () => {
      socket.end('HTTP/1.0 200 OK\\r\\nContent-Length: 2\\r\\n\\r\\nok');
    });
  })
  .listen(80);
process.on('SIGTERM', () => process.exit(0));
`;

/** The libraries that Node needs. */
const LIBRARIES = ['/lib', '/lib64'].filter(existsSync);

/**
 * Returns options of `docker service create` with which tasks run a web server that answers some thousands of requests per
 * second, or another `source`. Its programs are mounted from this machine, so the image may be any.
 */
export function fastWeb(cluster: E2eCluster, source = SERVER): string[] {
  const server = join(cluster.folder, 'fast-web.cjs');
  writeFileSync(server, source);
  const mounts = [
    ...LIBRARIES.map((path) => [path, path]),
    [process.execPath, '/node'],
    [server, '/server.cjs'],
  ];
  return [
    ...mounts.flatMap(([from, to]) => ['--mount', `type=bind,source=${from},target=${to},readonly`]),
    ...['--entrypoint', '/node /server.cjs'],
  ];
}
