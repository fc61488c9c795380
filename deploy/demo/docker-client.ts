import { accessSync, constants } from 'node:fs';
import { join } from 'node:path';

/** Folder in which `deploy/setup` installs the docker client if the machine has none, and its plugins. */
const OWN_FOLDER = join(import.meta.dirname, '../../node_modules/.docker-client/usr');
/** The folder with Compose and buildx. The client finds them through a link `cli-plugins` in DOCKER_CONFIG. */
export const DOCKER_PLUGINS = join(OWN_FOLDER, 'libexec/docker/cli-plugins');

/** Returns the path of the docker client: the machine's, or the one of `deploy/setup`. */
export function dockerClient(): string {
  const folders = [...(process.env.PATH ?? '').split(':'), join(OWN_FOLDER, 'bin')];
  const found = folders.map((folder) => join(folder, 'docker')).find(isProgram);
  if (found === undefined) throw new Error('the docker client is missing: deploy/setup fetches it');
  return found;
}

function isProgram(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
