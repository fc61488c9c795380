import { posix, relative } from 'node:path';
import type { NamedJson } from '#proto/api/stacks.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Report } from '#proto/text/deployment-problems.ts';
import { declaredOriginOf, PLAIN_ORIGIN } from './file-origins.ts';
import type { Compose as Json } from './json.ts';
import { type ComposeData, type ComposeDataReference, entryOf } from './model.ts';
import {
  objectNameOf,
  type Project,
  type ServiceContext,
  serviceNameOf,
  servicesOf,
  withStackLabel,
} from './project.ts';
import { keysNamedByRoutes } from './route-labels.ts';
import { readMode } from './values.ts';

type DataSection = 'secrets' | 'configs';

/** A reference to a secret or config: the object's name, and the fields that say where the task gets it. */
export interface DataUse {
  readonly name: string;
  readonly target: Json & { readonly File?: Json & { readonly Name: string } };
}

const MODE_DEFAULT = 0o444;
/** Secrets and configs cannot be empty, so an empty file is stored as a template that yields nothing. */
const EMPTY_DATA = { Data: Buffer.from('{{""}}').toString('base64'), Templating: { Name: 'golang' } };

/** Returns the secrets or configs that the stack owns and its services or their routes use. Those of builds stay on the client. */
export function dataObjectsOf(project: Project, section: DataSection, report: Report): NamedJson[] {
  const ofTasks = servicesOf(project.model).flatMap(([, service]) => service[section] ?? []);
  const used = [...ofTasks.map(({ source }) => source), ...keysNamedByRoutes(project.model, section)];
  return Object.entries(project.model[section] ?? {}).flatMap(([key, object]) => {
    if (object.external || object.driver || !used.includes(key)) return [];
    const data = dataOf(project, `${section}.${key}`, object, report);
    const bytesEnd = section === 'secrets' ? LIMITS.secretBytesEnd : LIMITS.configBytesEnd;
    const fits = data.length < bytesEnd;
    if (!fits)
      report.refuse(`${section}.${key}`, `expected less than ${bytesEnd} bytes, found ${data.length}`);
    return {
      Name: objectNameOf(project, key, object),
      Labels: withStackLabel(project, object.labels),
      Templating: object.template_driver && { Name: object.template_driver },
      ...dataFieldsOf(fits ? data : new Uint8Array()),
    };
  });
}

export function dataFieldsOf(data: Uint8Array): Json {
  return data.length === 0 ? EMPTY_DATA : { Data: Buffer.from(data).toString('base64') };
}

/** Data that is refused counts as empty, so that the managers can still check the services that use it. */
function dataOf(project: Project, key: string, object: ComposeData, report: Report): Uint8Array {
  const { file, environment, content = '' } = object;
  const plain = object['x-shoal-decrypt'] === false ? undefined : project.decrypted?.get(file ?? '');
  if (plain !== undefined) return plain;
  if (file !== undefined)
    return readFile(project, file, (message) => report.refuse(`${key}.file`, message)) ?? new Uint8Array();
  if (environment === undefined) return Buffer.from(content);
  return Buffer.from(
    readVariable(project, environment, (message) => report.refuse(`${key}.environment`, message)),
  );
}

export function readVariable(project: Project, name: string, refuse: (message: string) => void): string {
  const value = project.variables.get(name);
  const file = project.isTracked ? 'a file of --env-file' : '.env';
  if (value === undefined)
    refuse(`the environment variable ${name} is not set: set it in the shell or in ${file}`);
  return value ?? '';
}

export function readFile(
  project: Project,
  path: string,
  refuse: (message: string) => void,
): Uint8Array | undefined {
  const found = project.paths.get(path);
  if (found?.kind === 'file') return found.data;
  refuse(
    `expected a file, but ${shownPath(project, path)} ${found && 'reason' in found ? found.reason : 'is a directory'}`,
  );
  return undefined;
}

/** Returns a path inside the project's folder as the file would name it, such as `./conf/app.ini`. */
export function shownPath({ directory }: Pick<Project, 'directory'>, path: string): string {
  const inside = relative(directory, path);
  if (inside === '') return '.';
  return inside === '..' || inside.startsWith('../') ? path : `./${inside}`;
}

export function dataUsesOf(context: ServiceContext, section: DataSection): DataUse[] {
  const { project, service } = context;
  return (service[section] ?? []).map((reference) => ({
    name: objectNameOf(project, reference.source, entryOf(project.model[section], reference.source)),
    target: (section === 'secrets' && variableOf(context, reference)) || fileOf(context, section, reference),
  }));
}

/** Returns the paths in the container of those that are files. */
export function filePathsOf(section: DataSection, uses: readonly DataUse[]): string[] {
  return uses.flatMap(({ target: { File } }) => (File ? pathOf(section, File.Name) : []));
}

function pathOf(section: DataSection, target = ''): string {
  return posix.resolve(section === 'secrets' ? '/run/secrets' : '/', target);
}

function variableOf({ refuse }: ServiceContext, reference: ComposeDataReference): Json | undefined {
  const Name = reference['x-shoal-environment'];
  if (typeof Name === 'string' && /^[^=\s]+$/.test(Name)) return { Environment: { Name } };
  if (Name !== undefined)
    refuse(
      'secrets.x-shoal-environment',
      `expected the name of an environment variable for ${reference.source}, such as DB_PASSWORD`,
    );
  return undefined;
}

/** The default target is written as `docker stack deploy` writes it, because templates refer to a file by its target. */
function fileOf(
  context: ServiceContext,
  section: DataSection,
  reference: ComposeDataReference,
): DataUse['target'] {
  const { source, target = source, uid = '0', gid = '0' } = reference;
  const isDefault = section === 'secrets' && target === `/run/secrets/${source}`;
  const Mode = readMode(context, `${section}.mode`, reference.mode) ?? MODE_DEFAULT;
  for (const [key, id] of Object.entries({ uid, gid }))
    if (!/^\d+$/.test(id))
      context.refuse(`${section}.${key}`, `expected a number, found ${JSON.stringify(id)}`);
  const Name = isDefault ? source : target;
  return { File: { Name, UID: uid, GID: gid, Mode }, Origin: originOf(context, section, reference, Name) };
}

/** The mode of an encrypted file says nothing about its plain text. */
function originOf(
  context: ServiceContext,
  section: DataSection,
  reference: ComposeDataReference,
  target: string,
): Json | undefined {
  const { project, name } = context;
  const { references } = project.running.services.get(serviceNameOf(project, name)) ?? {};
  const running = references?.[section].find(
    ({ File }) => pathOf(section, File?.Name) === pathOf(section, target),
  );
  const path = entryOf(project.model[section], reference.source)?.file ?? '';
  const file = project.paths.get(path);
  const isGiven = (reference.uid ?? reference.gid ?? reference.mode) !== undefined;
  // Managers keep the stored origin of a reference that has none.
  if (file?.kind !== 'file' || isGiven || project.decrypted?.has(path))
    return running?.Origin && PLAIN_ORIGIN;
  return declaredOriginOf(context, { section, shown: shownPath(project, path), file, running });
}
