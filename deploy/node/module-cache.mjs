import { join } from 'node:path';

// An import would also load what the lazy properties of these modules need, at each start of the client.
const { readFileSync } = process.getBuiltinModule('node:fs');

/** The checkout, or wherever Shoal is installed. */
export const REPO = join(import.meta.dirname, '..', '..');

/** Cache folders for modules without types, in order of preference. The second is used if the checkout is read-only. */
export const CACHES = [join(REPO, 'node_modules/.cache/shoald'), '/var/cache/shoal/modules'];

/** Returns the file name of a module in the cache: a hash of its source, so that a changed module has another name. */
export function cacheName(source) {
  const { hash } = process.getBuiltinModule('node:crypto');
  return `${hash('sha256', `${process.version}\n${source}`)}.mjs`;
}

/** The last line of every cached module. A file that a power loss has emptied or cut short lacks it. */
export const END = '\n// end of the cached module\n';

/** Returns a cached module; undefined if it does not exist or is incomplete. */
export function readCached(path) {
  const text = readIfThere(path);
  return text?.endsWith(END) && !text.includes('\0') ? text : undefined;
}

/** Returns the text of a file; undefined if it does not exist. */
export function readIfThere(path) {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return undefined;
  }
}
