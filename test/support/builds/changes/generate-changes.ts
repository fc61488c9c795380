import { isDeepStrictEqual } from 'node:util';
import type { BuildCase } from '../build-case.ts';
import { Choices } from '../generator/choices.ts';
import type { Change, ChangeMaker } from './change.ts';
import {
  changeInstruction,
  insertInstruction,
  removeInstruction,
  swapInstructions,
} from './dockerfile-changes.ts';
import { changeContext, changeIgnoreRule, changeNamedContext, renameMatchedFile } from './file-changes.ts';
import {
  changeMetadata,
  changeNothing,
  changeUnkeyed,
  IGNORED_NAME,
  rebuildStage,
} from './neutral-changes.ts';
import { changeBaseImage, changeBuildArg, changeFlag, changeTarget } from './option-changes.ts';
import { outlineOf, readsFiles } from './outline.ts';

const MAKERS: readonly (readonly [weight: number, make: ChangeMaker])[] = [
  [10, changeInstruction],
  [2, insertInstruction],
  [1.5, removeInstruction],
  [1.5, swapInstructions],
  [3, changeNamedContext],
  [2, changeBuildArg],
  [0.7, changeFlag],
  [0.5, changeBaseImage],
  [0.5, changeTarget],
  [1.5, changeNothing],
  [1, changeUnkeyed],
  [2.5, changeMetadata],
  [1.5, rebuildStage],
];
const CONTEXT_MAKERS: typeof MAKERS = [
  [10, changeContext],
  [8, renameMatchedFile],
  [1.5, changeIgnoreRule],
];
const ATTEMPTS_PER_CHANGE = 10;
const IGNORED = `\nDockerfile\n*.dockerignore\n${IGNORED_NAME}\n`;

/** Returns different changes of a case, at most `count`. Equal arguments give equal changes. */
export function generateChanges(seed: number, given: BuildCase, count: number): Change[] {
  const choose = new Choices(seed + 2 ** 30);
  const parts = outlineOf(given);
  const makers = parts.some(readsFiles) ? [...MAKERS, ...CONTEXT_MAKERS] : MAKERS;
  const alternatives = makers.map(([weight, make]) => [weight, () => make(choose, given, parts)] as const);
  const changes = new Map<string, Change>();
  for (
    let left = count * ATTEMPTS_PER_CHANGE;
    left > 0 && changes.size < count && parts.length > 0;
    left -= 1
  ) {
    const change = choose.weighted(...alternatives);
    if (change && (change.laterBy || !isDeepStrictEqual(change.apply(given), given)))
      changes.set(change.name, change);
  }
  return [...changes.values()];
}

/**
 * Returns a case that builds an image, and whose context lacks the Dockerfile and the ignore files. Otherwise `COPY . /`
 * would depend on every change of these.
 */
export function prepared({ output: _, ...given }: BuildCase): BuildCase {
  const files = Object.entries({ '.dockerignore': '', ...given.files }).map(([path, file]) => {
    const isOpen = path.endsWith('.dockerignore') && typeof file === 'string' && !file.endsWith(IGNORED);
    return [path, isOpen ? file + IGNORED : file] as const;
  });
  return {
    ...given,
    dockerfile: given.dockerfile.replace(/(?<!\n)$/, '\n'),
    files: Object.fromEntries(files),
  };
}
