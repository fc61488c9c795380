import { createRequire } from 'node:module';

/** Returns the YAML library. It has over 70 modules, which a command outside a project does not need. */
export function loadYaml(): typeof import('yaml') {
  return createRequire(import.meta.url)('yaml') as typeof import('yaml');
}
