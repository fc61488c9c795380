import { existsSync } from 'node:fs';
import { dockerClient } from '#deploy/cli/docker-programs.ts';
import type { Programs } from './peer.ts';

/** Returns the docker client that drives both engines: the peer's, or else that of the tests. */
export function dockerCli(programs: Programs): string {
  const found = programs.path('docker');
  return existsSync(found) ? found : dockerClient();
}
