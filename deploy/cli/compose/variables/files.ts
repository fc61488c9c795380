import { readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { isJsonObject } from '#proto/base/json.ts';
import type { LoadOpts } from '../compose-files.ts';

/** A line of .env or of an `env_file` whose value Compose interpolates. */
export interface Assignment {
  readonly name: string;
  readonly text: string;
  /** The service of the `env_file`; absent for .env. */
  readonly service?: string;
}

const ASSIGNMENT = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*[=:][ \t]*(?![ \t'])(.*)$/gm;

/**
 * Returns the assignments in a project's files of variables, because Compose does not say where it has met an unset variable.
 * `written` is the model before the interpolation.
 */
export function readAssignments(opts: LoadOpts, directory: string, written: unknown): Assignment[] {
  const given = (opts.envFiles ?? []).map((file) => resolve(opts.cwd, file));
  const services = isJsonObject(written) && isJsonObject(written['services']) ? written['services'] : {};
  return [
    ...(given.length > 0 ? given : [join(directory, '.env')]).flatMap(assignmentsIn),
    ...Object.entries(services).flatMap(([service, keys]) =>
      envFilesOf(keys)
        .flatMap((file) => assignmentsIn(resolve(directory, file)))
        .map((assignment) => ({ ...assignment, service })),
    ),
  ];
}

function envFilesOf(service: unknown): string[] {
  return [isJsonObject(service) ? service['env_file'] : []]
    .flat()
    .map((item: unknown) => (isJsonObject(item) ? item['path'] : item))
    .filter((path) => typeof path === 'string');
}

/** A file that cannot be read has none: it is optional, or Compose has reported it. */
function assignmentsIn(path: string): Assignment[] {
  try {
    const lines = statSync(path).isFile() ? readFileSync(path, 'utf8').matchAll(ASSIGNMENT) : [];
    return [...lines].map(([, name = '', text = '']) => ({ name, text }));
  } catch {
    return [];
  }
}
