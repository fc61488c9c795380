import { invalid, ShoalError } from '#proto/base/errors.ts';
import { decodeFileName } from '#proto/image/tar-entry.ts';
import { writeFailure } from '../disk.ts';

/** System call errors caused by the archive's content, with their usual messages. */
const REASONS: Readonly<Record<string, string>> = {
  EINVAL: 'invalid argument',
  EISDIR: 'is a directory',
  ELOOP: 'too many levels of symbolic links',
  EMLINK: 'too many links',
  ENAMETOOLONG: 'file name too long',
  ENOENT: 'no such file or directory',
  ENOTDIR: 'not a directory',
  ENXIO: 'no such device or address',
  EPERM: 'operation not permitted',
  ERANGE: 'numerical result out of range',
  EXDEV: 'invalid cross-device link',
  E2BIG: 'argument list too long',
  ERR_INVALID_ARG_VALUE: 'invalid argument',
  ERR_OUT_OF_RANGE: 'numerical result out of range',
};

/**
 * Returns the error for a failed entry: INVALID_ARGUMENT with the entry's name if the archive caused it, otherwise the
 * original error.
 */
export function entryFailure(error: unknown, name: string): unknown {
  if (error instanceof ShoalError) return error;
  const reason = REASONS[(error as NodeJS.ErrnoException).code ?? ''];
  if (reason === undefined) return writeFailure(error);
  return invalid(`archive/tar: ${decodeFileName(name)}: ${reason}`, { cause: error });
}
