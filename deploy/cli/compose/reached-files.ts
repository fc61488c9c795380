import { dirname, resolve } from 'node:path';
import type { Document } from 'yaml';
import { isJsonObject } from '#proto/base/json.ts';
import { decodeText } from '#proto/base/text.ts';
import { checkAliases } from './aliases.ts';
import {
  bytesOf,
  directoryOf,
  documentsOf,
  filesOf,
  type LoadOpts,
  variablesOf,
  withBraces,
} from './project-files.ts';
import { interpolated } from './variables/interpolate.ts';

/* Follows `include` and `extends` as Compose will. A remote source is no file here, and so counts as empty. */

interface Reached {
  readonly path: string;
  /** The folder to which the relative paths in the file refer. */
  readonly directory: string;
  readonly env: NodeJS.ProcessEnv;
}

/**
 * Runs `checkAliases` on each file that Compose will read. Other faults are left to Compose. `opts` has absolute paths;
 * `input` is the content of the file `-`.
 */
export function checkReachedFiles(opts: LoadOpts, input: Uint8Array | undefined, extra?: string): void {
  const env = variablesOf(opts);
  const files = filesOf(opts, (name) => env[name]);
  const directory = directoryOf({ ...opts, files });
  const waiting: Reached[] = [...files, ...listOf(extra)].map((path) => ({ path, directory, env }));
  const seen = new Set<string>();
  for (const file of waiting) {
    const key = JSON.stringify([file.path, file.directory]);
    if (seen.has(key)) continue;
    seen.add(key);
    const isInput = file.path === '-' && input !== undefined;
    const text = yamlTextOf(isInput ? input : bytesOf(file.path));
    if (!/\*|include|extends/.test(text)) continue;
    const documents = documentsOf(text);
    checkAliases(isInput ? 'the standard input' : file.path, documents);
    for (const model of documents.map(modelOf))
      waiting.push(...includedBy(model, file), ...extendedBy(model, file));
  }
}

/** Compose reads UTF-8 and UTF-16, and reports anything else. */
function yamlTextOf(bytes: Uint8Array): string {
  try {
    return decodeText(bytes);
  } catch {
    return '';
  }
}

function modelOf(document: Document): Record<string, unknown> {
  try {
    return objectOf(document.toJS({ maxAliasCount: -1 }));
  } catch {
    // Compose reports an alias without an anchor, or a cycle.
    return {};
  }
}

function includedBy(model: Record<string, unknown>, file: Reached): Reached[] {
  return [model['include']].flat().flatMap((entry) => {
    const { path = entry, project_directory, env_file } = objectOf(entry);
    const paths = pathsOf(path, file);
    const [directory = dirname(paths[0] ?? '')] = pathsOf(project_directory, file);
    const envFiles = pathsOf(env_file, file);
    const env = variablesOf({ cwd: directory, projectDirectory: directory, env: file.env, envFiles });
    return paths.map((each) => ({ path: each, directory, env }));
  });
}

function extendedBy(model: Record<string, unknown>, file: Reached): Reached[] {
  return [model['services'], model['jobs']]
    .flatMap((section) => Object.values(objectOf(section)))
    .flatMap((service) => pathsOf(objectOf(objectOf(service)['extends'])['file'], file))
    .map((path) => ({ path, directory: dirname(path), env: file.env }));
}

function pathsOf(value: unknown, { directory, env }: Reached): string[] {
  const expanded = listOf(value).map((text) => interpolated(withBraces(text), (name) => env[name]));
  return expanded.map((path) => resolve(directory, path));
}

function listOf(value: unknown): string[] {
  return [value].flat().filter((each) => typeof each === 'string');
}

function objectOf(value: unknown): Record<string, unknown> {
  return isJsonObject(value) ? value : {};
}
