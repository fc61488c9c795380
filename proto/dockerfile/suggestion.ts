import { editDistance } from '../base/text.ts';

/** A word is suggested only if its edit distance is below this. */
const DISTANCE_MAX = 3;

/** Returns ` (did you mean WORD?)` with the known word that is most similar to an unknown one; else an empty text. */
export function suggestion(word: string, known: readonly string[]): string {
  const ranked = known.map((other) => ({
    other,
    distance: editDistance(word.toLowerCase(), other.toLowerCase()),
  }));
  const [best] = ranked.sort((a, b) => a.distance - b.distance);
  return best && best.distance < DISTANCE_MAX ? ` (did you mean ${best.other}?)` : '';
}
