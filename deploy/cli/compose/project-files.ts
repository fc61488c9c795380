import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join, resolve } from 'node:path';
import { parseDocument } from 'yaml';
import { envEntriesOf } from '#proto/base/env-file.ts';
import type { Preview } from '#proto/types/previews.ts';
import { interpolated } from './variables/interpolate.ts';

/* Finds the files and the name of a project by the rules of Compose, without running it. */

/** What the address of a preview is made of. */
export interface PreviewPlace extends Preview {
  readonly project: string;
  /** Absent if the project has none. */
  readonly domain?: string | undefined;
  readonly httpsPort: number;
}

/** The options of `docker compose` that choose the files and their variables. */
export interface LoadOpts {
  /** `-` is the standard input. Without files, Compose looks for compose.yaml in `cwd` and the folders above. */
  readonly files?: readonly string[] | undefined;
  /** The name of the stack. By default, it is the project's name in Compose. */
  readonly name?: string | undefined;
  readonly profiles?: readonly string[] | undefined;
  readonly envFiles?: readonly string[] | undefined;
  readonly projectDirectory?: string | undefined;
  /** Every variable that is not set is a problem. */
  readonly isStrict?: boolean;
  /** The files are deployed as this preview, whose stack is `name`. */
  readonly preview?: PreviewPlace | undefined;
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

type Location = Pick<LoadOpts, 'cwd' | 'env' | 'files' | 'envFiles' | 'projectDirectory'>;

/** Compose reads the first file of each list that exists. */
const DEFAULT_FILES = ['compose.yaml', 'compose.yml', 'docker-compose.yml', 'docker-compose.yaml'];
const OVERRIDE_FILES = ['compose', 'docker-compose'].flatMap((name) => [
  `${name}.override.yml`,
  `${name}.override.yaml`,
]);

/** A source such as `oci://…`, which Compose fetches. */
const REMOTE = /^([a-z]+:\/\/|git@)/;

/** Returns the files that Compose finds by itself from this folder on. */
export function defaultFilesOf(cwd: string): string[] {
  const folder = directoryOf({ cwd });
  return [DEFAULT_FILES, OVERRIDE_FILES].flatMap(
    (names) => names.map((name) => join(folder, name)).find((path) => existsSync(path)) ?? [],
  );
}

/** Returns the name that Compose gives the project; undefined outside the folder of one. */
export function projectNameOf(given: Location): string | undefined {
  const opts = withAbsolutePaths(given);
  const directory = directoryOf(opts);
  const envFiles = opts.envFiles?.length ? opts.envFiles : [join(directory, '.env')];
  const variables: NodeJS.ProcessEnv = Object.assign(
    {},
    ...envFiles.flatMap((path) => envEntriesOf(textOf(path))).map(({ name, value }) => ({ [name]: value })),
    opts.env,
  );
  const listed = variables['COMPOSE_FILE']?.split(delimiter).map((file) => resolve(opts.cwd, file));
  const files = opts.files?.length ? opts.files : (listed ?? defaultFilesOf(directory));
  if (files.length === 0) return undefined;
  const written = files.flatMap((path) => nameIn(textOf(path)) || []).at(-1);
  const name =
    variables['COMPOSE_PROJECT_NAME'] ||
    interpolated(written ?? '', (each) => variables[each]) ||
    basename(directory);
  return validNameOf(name);
}

export function validNameOf(name: string): string {
  return name
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, '')
    .replace(/^[_-]+/, '');
}

/** Faults of the file are left to Compose. */
function nameIn(text: string): string {
  const node = parseDocument(text, { schema: 'failsafe' }).get('name');
  return typeof node === 'string' ? node : '';
}

/** A file that cannot be read is empty: it is optional, or Compose reports it. */
export function textOf(path: string): string {
  try {
    return statSync(path).isFile() ? readFileSync(path, 'utf8') : '';
  } catch {
    return '';
  }
}

/** Also turns the variables of Compose that name files into options, so that it can run in another folder. */
export function withAbsolutePaths<Opts extends Location>(opts: Opts): Opts {
  const { cwd, env, files, envFiles, projectDirectory } = opts;
  const absolute = (path: string): string => (path === '-' || REMOTE.test(path) ? path : resolve(cwd, path));
  const listed = (text: string | undefined, separator: string): string[] =>
    text ? text.split(separator) : [];
  return {
    ...opts,
    files: (files?.length
      ? files
      : listed(env['COMPOSE_FILE'], env['COMPOSE_PATH_SEPARATOR'] || delimiter)
    ).map(absolute),
    envFiles: (envFiles?.length ? envFiles : listed(env['COMPOSE_ENV_FILES'], ',')).map(absolute),
    projectDirectory: projectDirectory === undefined ? undefined : resolve(cwd, projectDirectory),
  };
}

/** Compose does not print the project's folder, so this follows its rules. */
export function directoryOf({ cwd, files = [], projectDirectory }: Omit<Location, 'env'>): string {
  if (projectDirectory !== undefined) return projectDirectory;
  const first = files.find((file) => isAbsolute(file));
  if (files.length > 0) return first === undefined ? cwd : dirname(first);
  for (let folder = cwd; ; folder = dirname(folder)) {
    if (DEFAULT_FILES.some((name) => existsSync(join(folder, name)))) return folder;
    if (folder === dirname(folder)) return cwd;
  }
}
