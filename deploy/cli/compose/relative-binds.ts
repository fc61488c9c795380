import { createHash } from 'node:crypto';
import { basename, join, posix, relative } from 'node:path';
import type { NamedJson } from '#manager/api/deployments/json.ts';
import type { Compose as Json } from '../import-swarm/compose-values.ts';
import { type ComposeMount, entryOf } from './model.ts';
import {
  type LocalFile,
  type LocalPath,
  type Project,
  type ServiceContext,
  withStackLabel,
} from './project.ts';
import { type DataUse, dataFieldsOf, shownPath } from './secrets-and-configs.ts';

/*
 * A relative path names a file beside the Compose file, which the nodes do not have. Small files travel as configs.
 */

export interface BoundFile {
  /** The path in the container. */
  readonly target: string;
  readonly config: NamedJson;
  readonly use: DataUse;
}

/** Images of databases only read this folder, and most files mount it without `:ro`. */
const INIT_SCRIPTS = '/docker-entrypoint-initdb.d';
/** Leaves room for the hash and the number of a version in the 64 characters of a name. */
const NAME_CHARS_MAX = 46;
const HASH_CHARS = 8;

/** Returns the configs that replace a relative bind, or refuses it. */
export function boundFilesOf(context: ServiceContext, mount: ComposeMount): BoundFile[] {
  const { project } = context;
  const { source = '', target = '', read_only } = mount;
  const found = project.paths.get(source) ?? { kind: 'unusable', reason: 'does not exist' };
  if (found.kind === 'file') {
    if (!read_only)
      context.warn(
        'volumes',
        `${shownPath(project, source)} becomes a config, so tasks cannot write to ${target}. Add :ro if they only read it; otherwise keep it in a volume`,
      );
    return [boundFile(project, source, target, found)];
  }
  if (found.kind === 'folder' && found.files.size > 0 && (read_only || target === INIT_SCRIPTS))
    return [...found.files].map(([path, file]) =>
      boundFile(project, join(source, path), posix.join(target, path), file),
    );
  context.refuse('volumes', refusalOf(context, mount, found));
  return [];
}

function boundFile(project: Project, path: string, target: string, file: LocalFile): BoundFile {
  const name = derivedName(project, basename(path), relative(project.directory, path));
  return {
    target,
    config: { Name: name, Labels: withStackLabel(project), ...dataFieldsOf(file.data) },
    use: { name, target: { File: { Name: target, ...accessOf(file) } } },
  };
}

/**
 * Keeps the owner only if it decides who may read the file, and no write permission for others. Both differ between
 * checkouts of the same files, which would restart the tasks.
 */
function accessOf({ mode, uid, gid }: LocalFile): Json {
  const isPublic = (mode & 0o004) !== 0;
  return { UID: String(isPublic ? 0 : uid), GID: String(isPublic ? 0 : gid), Mode: mode & 0o755 };
}

/** Returns a valid name, such as `shop_nginx.conf-1a2b3c4d`, for an object that the file does not name. */
export function derivedName({ stack }: Project, hint: string, identity: string): string {
  const hash = createHash('sha256').update(`${stack}/${identity}`).digest('hex').slice(0, HASH_CHARS);
  return `${`${stack}_${hint}`.replace(/[^\w.-]+/g, '-').slice(0, NAME_CHARS_MAX)}-${hash}`;
}

function refusalOf(context: ServiceContext, mount: ComposeMount, found: LocalPath): string {
  const { source = '', target = '', read_only } = mount;
  const path = shownPath(context.project, source);
  const item = (from: string, isReadOnly = read_only): string =>
    `- ${JSON.stringify(`${from}:${target}${isReadOnly ? ':ro' : ''}`)}`;
  const volume = volumeKeyOf(context, source);
  const hasFiles = found.kind === 'folder' && found.files.size > 0;
  const folder = hasFiles ? 'is a folder that tasks may write to' : 'is an empty folder';
  return [
    `${path} ${found.kind === 'unusable' ? found.reason : folder}, and the nodes do not have the project's folder. Write one of these instead:`,
    ...(hasFiles ? [`  ${item(path, true)}  # sends its files as configs, if tasks only read them`] : []),
    `  ${item(volume)}  # a new, empty volume; add "${volume}:" to the top-level volumes`,
    `  ${item(source)}  # this path on the node that runs the task`,
  ].join('\n');
}

/** Proposes the same volume to all services that share the folder, and none that the file has. */
function volumeKeyOf({ project }: ServiceContext, source: string): string {
  const words = relative(project.directory, source).match(/[a-zA-Z0-9]+/g) ?? ['project'];
  const key = words.join('-');
  // Compose reads a single letter as a drive of Windows.
  return key.length > 1 && entryOf(project.model.volumes, key) === undefined ? key : `${key}-files`;
}
