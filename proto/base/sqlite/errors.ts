/** Primary result codes of SQLite (https://sqlite.org/rescode.html). */
export const SQLITE = { error: 1, ioError: 10, corrupt: 11, full: 13, cannotOpen: 14, notADatabase: 26 };

/** Returns undefined for an error that is not SQLite's. */
export function resultCode(error: unknown): number | undefined {
  const { errcode } = error as { readonly errcode?: number };
  return errcode === undefined ? undefined : errcode & 0xff;
}

/** Returns true if a write may have failed because the disk is full. SQLite does not always report SQLITE_FULL then. */
export function mayBeDiskFullError(error: unknown): boolean {
  return [SQLITE.full, SQLITE.ioError, SQLITE.cannotOpen].includes(resultCode(error) ?? 0);
}

export function isDamageError(error: unknown): boolean {
  return [SQLITE.corrupt, SQLITE.notADatabase].includes(resultCode(error) ?? 0);
}
