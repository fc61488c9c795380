import type { FileReferenceJson } from '#proto/api/docker.ts';
import { isPrivate } from '#proto/types/file-origins.ts';
import type { LocalFile, Project, ServiceContext } from './project.ts';

/* Decides which owner and mode of a single file of the project its tasks get. */

type Origin = NonNullable<FileReferenceJson['Origin']>;

interface Target {
  readonly Name: string;
  readonly UID?: string;
  readonly GID?: string;
  readonly Mode?: number;
}

/** Leaves the file as its target describes it. */
export const PLAIN_ORIGIN: Origin = { UID: 0, GID: 0, Mode: 0o444 };

/** The deploying user owns whatever it has checked out. Another owner was chosen for the container's sake. */
function hasChosenOwner({ uid }: Pick<LocalFile, 'uid'>): boolean {
  return process.platform === 'linux' && uid !== process.getuid?.();
}

/** Whether a user has made the checkout, or deploys it. Owners on a Mac have no effect in containers. */
export function isPersonal(uid: number, { ownerUid }: Pick<Project, 'ownerUid'>): boolean {
  return uid === ownerUid || !hasChosenOwner({ uid });
}

/** Returns a mounted file with the mode and owner that its service has, where this checkout says nothing against them. */
export function withRunningAccess(
  { project, warnOfStack }: ServiceContext,
  file: LocalFile,
  running: Target | undefined,
): LocalFile {
  const modes = [file.mode, file.onDisk?.mode, file.lenientMode];
  const same = modes.find((each) => each !== undefined && (each & 0o755) === running?.Mode);
  const mode = same ?? file.mode;
  if (isPrivate(file.onDisk ?? file) && !isPrivate({ mode })) warnOfStack('volumes', UMASK_NOTE, 'note');
  const keepsOwner = same !== undefined && isPrivate({ mode }) && isPersonal(file.uid, project);
  return { ...file, mode, ...(keepsOwner && { uid: Number(running?.UID), gid: Number(running?.GID) }) };
}

export const UMASK_NOTE =
  'the umask of this checkout makes all files private. Those that Git tracks, or that were deployed readable, are readable for all users of their containers. To keep one private, run "chmod 400 FILE"';

/** Returns the origin of a private file that is mounted with `:ro`. Docker Desktop lets the container's user read it; Linux does not. */
export function readOnlyOriginOf(
  file: LocalFile,
  running: FileReferenceJson | undefined,
): Origin | undefined {
  if (!isPrivate(file)) return undefined;
  const [own, last] = [{ UID: file.uid, GID: file.gid, Mode: file.mode & 0o755 }, running?.Origin];
  const target: Target | undefined = running?.File;
  if (target?.Mode === own.Mode && target.UID === String(own.UID) && !last?.Writable) return last;
  return process.platform === 'linux' ? undefined : own;
}

/** Returns the origin of a file that is mounted without `:ro`. */
export function writableOriginOf(file: LocalFile): Origin {
  const { uid = 0, gid = 0 } = isPrivate(file) || hasChosenOwner(file) ? file : {};
  return { UID: uid, GID: gid, Mode: file.mode & 0o755, Writable: true };
}

interface DeclaredFile {
  readonly section: 'secrets' | 'configs';
  /** Such as `./key`. */
  readonly shown: string;
  readonly file: LocalFile;
  /** The reference with the same target, if the service has one already. */
  readonly running: FileReferenceJson | undefined;
}

/**
 * Returns the origin of the file of a secret or config. Nodes see to it that the container's user can read it. But root may
 * change to any other user, so a file that all can read so far becomes private only if its owner was chosen since.
 */
export function declaredOriginOf(
  { project, service, warn }: ServiceContext,
  { section, shown, file, running }: DeclaredFile,
): Origin | undefined {
  const { mode } = file.onDisk ?? file;
  if (!isPrivate({ mode })) return PLAIN_ORIGIN;
  const [own, last] = [{ UID: file.uid, GID: file.gid, Mode: mode & 0o777 }, running?.Origin];
  const isByUmask = !isPrivate({ mode: file.lenientMode ?? mode });
  const hasSameOwner = isPersonal(file.uid, project) || (last?.UID === own.UID && last.GID === own.GID);
  // A umask that lets the group read must not open a file either.
  if (last && hasSameOwner && [own.Mode, isByUmask && own.Mode & 0o700].includes(last.Mode)) return last;
  if (section === 'configs' && !isPrivate(file)) return PLAIN_ORIGIN;
  const mayBeRoot = /^(0|root|)(:|$)/.test(service.user ?? '');
  if (!mayBeRoot && !(running && isByUmask)) return own;
  // Docker Desktop lets all users of a container read the files of its host.
  const wasPublic = running
    ? !isPrivate({ mode: (last ?? PLAIN_ORIGIN).Mode })
    : process.platform !== 'linux';
  const where = `in the service's ${section}`;
  if (wasPublic && !(last && !isPersonal(file.uid, project))) {
    warn(
      section,
      `${shown} is private, but stays readable for all users of the container. To restrict it, set uid and mode ${where}`,
      'note',
    );
    return last;
  }
  if (!mayBeRoot) return own;
  warn(
    section,
    `${shown} keeps its owner ${own.UID} and mode 0${own.Mode.toString(8)}, so a program that changes from root to another user cannot read it. For such a program, set uid or "mode: 0444" ${where}`,
    running || !hasChosenOwner(file) ? 'warning' : 'note',
  );
  return own;
}
