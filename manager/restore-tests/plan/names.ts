import { deriveId } from '#proto/types/ids.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { Test } from './services.ts';

/* The names of the temporary stack's objects. */

const NAME_CHARS_MAX = 63;
const HASH_CHARS = 8;

export function copyOfService({ stack, run }: Test, service: string): string {
  const name = `${run.copy}_${shortName(stack, service)}`;
  if (name.length <= NAME_CHARS_MAX) return name;
  return name.slice(0, NAME_CHARS_MAX - HASH_CHARS) + deriveId(name).slice(-HASH_CHARS);
}

/** Keeps the whole name, so that this also works for templates, and for an external `data` beside `shop_data`. */
export function copyOfVolume({ run }: Test, volume: string): string {
  return `${run.copy}_${volume}`;
}

export function networkNameOf({ run }: Test): string {
  return `${run.copy}_default`;
}
