import type { BuildCase } from '../build-case.ts';
import type { Choices } from '../generator/choices.ts';
import type { Part } from './outline.ts';

/** One change of a build. It also applies to the smaller cases that shrinking tries. */
export interface Change {
  readonly name: string;
  /** Returns the changed case; an equal one if the change concerns a part that the case lacks. */
  apply(given: BuildCase): BuildCase;
  /** Returns those `parts` of the changed case that the change of `given` cannot affect. Their instructions must be cached. */
  unaffected(parts: readonly Part[], given: BuildCase): readonly Part[];
  /** The result equals that of the unchanged case, whatever a build without a cache gives. An `image` also keeps its id. */
  readonly keeps?: 'files' | 'image';
  /** Seconds that are added to the modification times of the context. */
  readonly laterBy?: number;
}

/** Returns a change for a case; undefined if the case has nothing of its kind to change. */
export type ChangeMaker = (choose: Choices, given: BuildCase, parts: readonly Part[]) => Change | undefined;

export const ALL: Change['unaffected'] = (parts) => parts;
export const NONE: Change['unaffected'] = () => [];

/** Returns the instructions before the first one that matches; all if none does. */
export function before(
  parts: readonly Part[],
  matches: (part: Part, at: number) => boolean,
): readonly Part[] {
  const at = parts.findIndex(matches);
  return at < 0 ? parts : parts.slice(0, at);
}
