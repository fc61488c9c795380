import { existsSync, realpathSync } from 'node:fs';
import type { E2eCluster } from './e2e-cluster.ts';
import { startService } from './task-sockets.ts';
import { buildWebImage } from './web-image.ts';

export const PROMETHEUS = process.env['SHOAL_TEST_PROMETHEUS'] ?? '/usr/bin/prometheus';

/** Starts a program of this machine, with its libraries, as the service `tool`. Port 8000 of the nodes leads to it. */
export async function startTool(
  cluster: E2eCluster,
  program: string,
  opts: string[],
  args: string[],
): Promise<void> {
  await buildWebImage(cluster, 'm1', '1');
  await cluster.docker('m1', 'network', 'create', '-d', 'overlay', 'front');
  const libraries = ['/lib', '/lib64'].filter((folder) => existsSync(folder));
  const binds = [[program, '/tool'], ...libraries.map((folder) => [realpathSync(folder), folder])];
  await startService(cluster, 'tool', 'w1', [
    ...['--label', 'shoal.api=viewer', '--label', 'shoal.api.projects=*'],
    ...['--user', '65534', '--cap-drop', 'ALL', '--network', 'front', '--publish', '8000:8000'],
    ...binds.flatMap(([source, target]) => ['--mount', `type=bind,src=${source},dst=${target},ro`]),
    ...[...opts, 'web:1', '/tool', ...args],
  ]);
}

/** Returns the body of a GET to the worker; empty if it does not answer. */
export async function answer(cluster: E2eCluster, path: string, port = 8000): Promise<string> {
  const url = `http://${cluster.node('w1').address}:${port}${path}`;
  const read = async (): Promise<string> => (await fetch(url, { signal: AbortSignal.timeout(2_000) })).text();
  return await read().catch(() => '');
}
