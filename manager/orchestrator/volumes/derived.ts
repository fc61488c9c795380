import { deriveId } from '#proto/types/ids.ts';
import type { Mount, ServiceSpec } from '#proto/types/specs.ts';

/* The names that a deployment gives to anonymous volumes and to those of images. Stored data depends on them: they never change. */

const WORD_CHARS_MAX = 24;
/** Keeps apart paths with the same last word, and services such as `a` and `a-data`. */
const HASH_CHARS = 6;

/** Returns a name such as `shop_db-data-3kq0zt-{{.Task.Slot}}`. A global service has one folder on each node instead of slots. */
export function derivedVolumeName({ name, mode }: Pick<ServiceSpec, 'name' | 'mode'>, path: string): string {
  const word = (path.match(/\w+/g)?.at(-1) ?? 'volume').slice(0, WORD_CHARS_MAX);
  const base = `${name}-${word}-${deriveId(`${name}:${path}`).slice(0, HASH_CHARS)}`;
  return mode.kind === 'replicated' ? `${base}-{{.Task.Slot}}` : base;
}

/** Whether a deployment has given the mount's volume its name. */
export function isDerivedVolume(
  spec: Pick<ServiceSpec, 'name' | 'mode'>,
  { type, source, target }: Mount,
): boolean {
  return type === 'volume' && source === derivedVolumeName(spec, target);
}
