import { invalid } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';

/**
 * Returns a random id of 64 hex digits. Its first 12 digits include a letter, because some tools would read them as
 * a number otherwise.
 */
export function randomId(random: Random): string {
  for (;;) {
    const id = Buffer.from(random.bytes(32)).toString('hex');
    if (/[a-f]/.test(id.slice(0, 12))) return id;
  }
}

/** Returns the name without its leading slash. Throws INVALID_ARGUMENT for a name that Docker refuses. */
export function checkedContainerName(name: string): string {
  const bare = name.startsWith('/') ? name.slice(1) : name;
  if (/^[a-zA-Z0-9][a-zA-Z0-9_.-]+$/.test(bare)) return bare;
  throw invalid(`Invalid container name (${name}), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed`);
}
