import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const DOCS = join(import.meta.dirname, '../../docs');

/** Returns the `sh` blocks below each heading of a page of the manual. */
export function pageBlocks(page: string): Map<string, string[]> {
  const sections = readFileSync(join(DOCS, page), 'utf8').replace(/^# /, '').split(/^## /m);
  const blocksOf = (text: string): string[] =>
    [...text.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block = '']) => block);
  return new Map(sections.map((text) => [text.split('\n', 1)[0] ?? '', blocksOf(text)]));
}

/** Returns the first block of each section after the introduction; an empty text where it has none. */
export function pageSteps(page: string): [title: string, commands: string][] {
  return [...pageBlocks(page)].slice(1).map(([title, [first = '']]) => [title, first]);
}
