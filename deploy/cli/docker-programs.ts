/* Docker's client and its plugins. Those of the machine come first; a checkout also has the ones that `deploy/setup` has fetched. */
import { join } from 'node:path';
import { findProgram, isExecutable } from '#proto/base/find-program.ts';

const FETCHED = join(import.meta.dirname, '../../node_modules/.docker-client/usr');
/** The folder with the fetched Compose and buildx. The client finds them through a link `cli-plugins` in DOCKER_CONFIG. */
export const DOCKER_PLUGINS = join(FETCHED, 'libexec/docker/cli-plugins');

/** Returns the path of the docker client; only its name if there is none, so that starting it fails with ENOENT. */
export function dockerClient(): string {
  return findProgram('docker') ?? maybeProgram(join(FETCHED, 'bin/docker')) ?? 'docker';
}

/** Returns the path of a fetched plugin, which also runs without the client. */
export function fetchedPlugin(name: 'compose' | 'buildx'): string | undefined {
  return maybeProgram(join(DOCKER_PLUGINS, `docker-${name}`));
}

function maybeProgram(path: string): string | undefined {
  return isExecutable(path) ? path : undefined;
}
