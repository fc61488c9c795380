import { scryptSync } from 'node:crypto';

/** A worker can test guesses of the managers' password against the result, so a guess costs as much as with a key of restic. */
const SCRYPT = { N: 2 ** 15, r: 8, p: 1, maxmem: 64 * 1024 * 1024 };
/** Constant, because a repository may be moved, or shared by clusters. docs/guides/backups.md repeats these values. */
const SALT = 'shoal-volumes';
const BYTES = 32;

/** Returns the password of the volumes' backups. It does not reveal the password of the managers' backups, which it comes from. */
export function volumesPasswordOf(password: string): string {
  return scryptSync(password, SALT, BYTES, SCRYPT).toString('base64');
}
