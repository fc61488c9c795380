import type { FileReferenceJson } from '#proto/api/docker.ts';
import { isPrivate } from '#proto/types/file-origins.ts';
import type { LocalFile, ServiceContext } from './project.ts';

/* Decides which owner and mode of a single file of the project its tasks get. */

type Origin = NonNullable<FileReferenceJson['Origin']>;

/** Leaves the file as its target describes it. */
export const PLAIN_ORIGIN: Origin = { UID: 0, GID: 0, Mode: 0o444 };

/** The deploying user owns whatever it has checked out. Another owner was chosen for the container's sake. */
function hasChosenOwner({ uid }: LocalFile): boolean {
  return uid !== process.getuid?.();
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
  { service, warn }: ServiceContext,
  { section, shown, file, running }: DeclaredFile,
): Origin | undefined {
  if (!isPrivate(file)) return PLAIN_ORIGIN;
  const [own, last] = [{ UID: file.uid, GID: file.gid, Mode: file.mode & 0o777 }, running?.Origin];
  if (last?.Mode === own.Mode && (!hasChosenOwner(file) || (last.UID === own.UID && last.GID === own.GID)))
    return last;
  const mayBeRoot = /^(0|root|)(:|$)/.test(service.user ?? '');
  if (!mayBeRoot) return own;
  // Docker Desktop lets all users of a container read the files of its host.
  const wasPublic = running
    ? !isPrivate({ mode: (last ?? PLAIN_ORIGIN).Mode })
    : process.platform !== 'linux';
  const where = `in the service's ${section}`;
  if (wasPublic && !(last && hasChosenOwner(file))) {
    warn(
      section,
      `${shown} is private, but stays readable for all users of the container. To restrict it, set uid and mode ${where}`,
      'note',
    );
    return last;
  }
  warn(
    section,
    `${shown} keeps its owner ${own.UID} and mode 0${own.Mode.toString(8)}, so a program that changes from root to another user cannot read it. For such a program, set uid or "mode: 0444" ${where}`,
    running || !hasChosenOwner(file) ? 'warning' : 'note',
  );
  return own;
}
