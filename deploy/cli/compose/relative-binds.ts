import { createHash } from 'node:crypto';
import { basename, join, posix, relative } from 'node:path';
import type { NamedJson } from '#proto/api/stacks.ts';
import { PLAIN_ORIGIN, readOnlyOriginOf, withRunningAccess, writableOriginOf } from './file-origins.ts';
import { runsAsConfig } from './folders/binds.ts';
import type { Compose as Json } from './json.ts';
import type { ComposeMount } from './model.ts';
import {
  type LocalFile,
  type Project,
  type ServiceContext,
  serviceNameOf,
  withStackLabel,
} from './project.ts';
import { type DataUse, dataFieldsOf, shownPath } from './secrets-and-configs.ts';

/*
 * A relative path names a file beside the Compose file, which the nodes do not have. Small files
 * travel as configs; folders/ has the others.
 */

export interface BoundFile {
  /** The path in the container. */
  readonly target: string;
  readonly config: NamedJson;
  readonly use: DataUse;
}

/** Images of databases only read this folder, and most files mount it without `:ro`. */
export const INIT_SCRIPTS = '/docker-entrypoint-initdb.d';
/** Leaves room for the hash and the number of a version in the 64 characters of a name. */
const NAME_CHARS_MAX = 46;
const HASH_CHARS = 8;

/** Returns the configs that replace the bind of a small file or folder. */
export function boundFilesOf(context: ServiceContext, mount: ComposeMount, source: string): BoundFile[] {
  const { project } = context;
  const { target = '', read_only } = mount;
  const found = project.paths.get(source);
  const runs = (path: string): boolean =>
    runsAsConfig(project, context.name, { ...mount, target: posix.join(target, path) });
  if (found?.kind === 'folder')
    return [...found.files].map(([name, file]) => {
      const others = [file.onDisk?.name ?? name, name.normalize()].filter((each) => !found.files.has(each));
      const path = [name, ...others].find(runs) ?? name;
      return boundFile(context, join(source, path), posix.join(target, path), file, readOnlyOriginOf);
    });
  if (found?.kind !== 'file') {
    context.warn(
      'volumes',
      `${shownPath(project, source)} does not exist, so ${target} is an empty directory`,
      'note',
    );
    return [];
  }
  if (!read_only)
    context.warn(
      'volumes',
      `${shownPath(project, source)} is a copy for each replica. A replica that writes to ${target} stays on its node, and its changes are not shared or backed up. Add :ro if tasks only read it; "x-shoal-path: files" in the long syntax keeps it in a volume`,
      'note',
    );
  const originOf: typeof readOnlyOriginOf = (file, running) =>
    read_only ? (readOnlyOriginOf(file, running) ?? PLAIN_ORIGIN) : writableOriginOf(file);
  return [boundFile(context, source, target, found, originOf)];
}

function boundFile(
  context: ServiceContext,
  path: string,
  target: string,
  found: LocalFile,
  originOf: typeof readOnlyOriginOf,
): BoundFile {
  const { project } = context;
  const { references } = project.running.services.get(serviceNameOf(project, context.name)) ?? {};
  const running = references?.configs.find(({ File }) => File?.Name === target);
  const file = withRunningAccess(context, found, running?.File);
  const name = derivedName(project, basename(path), relative(project.directory, path));
  return {
    target,
    config: { Name: name, Labels: withStackLabel(project), ...dataFieldsOf(file.data) },
    use: { name, target: { File: { Name: target, ...accessOf(file) }, Origin: originOf(file, running) } },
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
export function derivedName({ stack }: Pick<Project, 'stack'>, hint: string, identity: string): string {
  const hash = createHash('sha256').update(`${stack}/${identity}`).digest('hex').slice(0, HASH_CHARS);
  return `${`${stack}_${hint}`.replace(/[^\w.-]+/g, '-').slice(0, NAME_CHARS_MAX)}-${hash}`;
}
