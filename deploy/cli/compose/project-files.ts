import { existsSync, readFileSync, statSync } from 'node:fs';
import { basename, delimiter, dirname, isAbsolute, join, resolve } from 'node:path';
import type { Document } from 'yaml';
import { envEntriesOf } from '#proto/base/env-file.ts';
import { invalid, messageOf } from '#proto/base/errors.ts';
import { isJsonObject } from '#proto/base/json.ts';
import { decodeText } from '#proto/base/text.ts';
import type { Preview } from '#proto/types/previews.ts';
import { checkAliases } from './aliases.ts';
import type { ComposeProgram } from './compose-program.ts';
import { interpolated, type LookUp } from './variables/interpolate.ts';
import { loadYaml } from './yaml.ts';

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
  /** A search for Compose that has begun already. */
  readonly compose?: Promise<ComposeProgram> | undefined;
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

/** The key with which a project names the clusters that it belongs to. */
export const CLUSTER_KEY = 'x-shoal-cluster';

/** The facts of a project that need none of its secrets. */
export interface Identity {
  readonly name: string;
  /** The value of `CLUSTER_KEY`, not yet checked. */
  readonly clusters: unknown;
  /** Without those of `include`. */
  readonly services: readonly string[];
  /** Whether a value that SOPS has encrypted was read as it is. */
  readonly isEncrypted: boolean;
  /** Reasons why Compose might find another name. */
  readonly faults: readonly string[];
}

/** Returns the name that Compose gives the project; undefined outside the directory of one. */
export function projectNameOf(given: Location): string | undefined {
  return identityOf({ ...given, name: undefined })?.name;
}

/** Returns undefined outside the directory of a project. */
export function identityOf(given: Location & Pick<LoadOpts, 'name'>): Identity | undefined {
  const opts = withAbsolutePaths(given);
  const variables = variablesOf(opts);
  const faults: string[] = [];
  let isEncrypted = false;
  const lookUp = (name: string): string | undefined => {
    isEncrypted ||= variables[name]?.includes('ENC[') === true;
    return variables[name];
  };
  const expand = (value: unknown): unknown =>
    typeof value === 'string'
      ? interpolated(withBraces(value), lookUp, (fault) => faults.push(fault))
      : value;
  const files = filesOf(opts, lookUp);
  if (files.length === 0) return undefined;
  const models = files.flatMap((path) => modelsIn(path, faults));
  const written = models.findLast((model) => model['name'])?.['name'];
  const derived = (): unknown =>
    lookUp('COMPOSE_PROJECT_NAME') || expand(written) || basename(directoryOf({ ...opts, files }));
  const name = given.name ?? validNameOf(String(derived()));
  variables['COMPOSE_PROJECT_NAME'] = name;
  const key = models.findLast((model) => CLUSTER_KEY in model)?.[CLUSTER_KEY];
  const clusters = Array.isArray(key) ? key.map(expand) : expand(key);
  const services = models.flatMap((model) =>
    [model['services'], model['jobs']].flatMap((each) => Object.keys(each ?? {})),
  );
  return { name, clusters, services, isEncrypted, faults };
}

/** Returns the variables of the shell and of the project's files. */
export function variablesOf(opts: Location): NodeJS.ProcessEnv {
  const paths = opts.envFiles?.length ? opts.envFiles : [join(directoryOf(opts), '.env')];
  const own: NodeJS.ProcessEnv = {};
  for (const { name, value, quotes } of paths.flatMap((path) => envEntriesOf(textOf(path))))
    own[name] =
      quotes === 'single' ? value : interpolated(withBraces(value), (each) => opts.env[each] ?? own[each]);
  return { ...own, ...opts.env };
}

/** Compose empties `$NAME` if it is not set, which `interpolated` does only in braces. */
export function withBraces(text: string): string {
  return text.replace(/\$(?:\$|([a-z_]\w*))/gi, (whole, name?: string) => (name ? `\${${name}}` : whole));
}

/** Returns the files that Compose begins with. */
export function filesOf(opts: Location, lookUp: LookUp): readonly string[] {
  if (opts.files?.length) return opts.files;
  const listed = lookUp('COMPOSE_FILE');
  if (!listed) return defaultFilesOf(directoryOf(opts));
  return listed.split(lookUp('COMPOSE_PATH_SEPARATOR') || delimiter).map((file) => resolve(opts.cwd, file));
}

export function validNameOf(name: string): string {
  return name
    .toLowerCase()
    .replace(/[^a-z0-9_-]/g, '')
    .replace(/^[_-]+/, '');
}

/** Returns the YAML documents of a file, which Compose merges like several files. */
export function modelsIn(path: string, faults: string[]): Record<string, unknown>[] {
  try {
    if (!existsSync(path) || !statSync(path).isFile()) throw invalid('there is no such file');
    const text = decodeText(readFileSync(path));
    const documents = documentsOf(text);
    checkAliases('this file', documents);
    return documents
      .map((document): unknown => {
        // A syntax error can hide the keys that follow it. Compose accepts some text that this parser does not.
        const isHidden = ['name', CLUSTER_KEY].some(
          (key) => text.includes(`\n${key}:`) && !document.has(key),
        );
        if (isHidden && document.errors[0]) throw document.errors[0];
        return document.toJS({ maxAliasCount: -1 });
      })
      .filter(isJsonObject);
  } catch (error) {
    faults.push(`${path}: ${messageOf(error)}`);
    return [];
  }
}

export function documentsOf(text: string): Document[] {
  return loadYaml().parseAllDocuments(text, {
    schema: 'failsafe',
    merge: true,
    uniqueKeys: false,
    logLevel: 'error',
  });
}

/** A file that cannot be read is empty: it is optional, or Compose reports it. */
export function textOf(path: string): string {
  return bytesOf(path).toString();
}

export function bytesOf(path: string): Buffer {
  try {
    return statSync(path).isFile() ? readFileSync(path) : Buffer.alloc(0);
  } catch {
    return Buffer.alloc(0);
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
