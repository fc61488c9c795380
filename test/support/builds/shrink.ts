import type { BuildCase } from './build-case.ts';

/** Each attempt is a build on two engines. */
const ATTEMPTS_MAX = 80;

/** Returns a case that is as small as removing single parts can make it, and for which `stillFails` holds. */
export async function shrink(
  given: BuildCase,
  stillFails: (smaller: BuildCase) => Promise<boolean>,
): Promise<BuildCase> {
  let smallest = given;
  let attempts = 0;
  for (const smallerCases of [withoutInstruction, withoutWord, withoutOption, withoutFile]) {
    // Going backwards keeps the positions of the untried parts, and removes a use before its declaration.
    for (let at = smallerCases(smallest).length - 1; at >= 0 && attempts < ATTEMPTS_MAX; at -= 1) {
      const candidate = smallerCases(smallest)[at];
      attempts += 1;
      if (candidate && (await stillFails(candidate))) smallest = candidate;
    }
  }
  return smallest;
}

/** A line that begins with a keyword in either case, unless it is the text of a heredoc. */
const INSTRUCTION_START =
  /^(?=[ \t]*(?:ADD|ARG|CMD|COPY|ENTRYPOINT|ENV|EXPOSE|FROM(?! x$)|HEALTHCHECK|LABEL|MAINTAINER|ONBUILD|RUN|SHELL|STOPSIGNAL|USER|VOLUME|WORKDIR)\s)/im;

function withoutInstruction(given: BuildCase): BuildCase[] {
  const parts = given.dockerfile.split(INSTRUCTION_START);
  return parts.map((_part, at) => ({ ...given, dockerfile: parts.toSpliced(at, 1).join('') }));
}

/** Flags of instructions, options of mounts, and further pairs of ENV, ARG and LABEL. */
const OPTIONAL_WORD = /[ \t]--\S+|,\w+(?:=[^\s,]*)?(?=[\s,])|(?<==\S*) [\w.]+=\S*/g;

function withoutWord(given: BuildCase): BuildCase[] {
  const { dockerfile } = given;
  return [...dockerfile.matchAll(OPTIONAL_WORD)].map(({ 0: word, index }) => ({
    ...given,
    dockerfile: dockerfile.slice(0, index) + dockerfile.slice(index + word.length),
  }));
}

function withoutOption(given: BuildCase): BuildCase[] {
  const isSet = ([name, value]: [string, unknown]): boolean =>
    !['dockerfile', 'files', 'isClassic'].includes(name) && Object.keys(value as object).length > 0;
  return Object.entries(given)
    .filter(isSet)
    .map(([name]) => ({ ...filtered(given, (key) => key !== name), dockerfile: given.dockerfile }));
}

function withoutFile(given: BuildCase): BuildCase[] {
  const { files = {} } = given;
  const isLinkTo = (path: string, removed: string): boolean => {
    const file = files[path];
    return typeof file === 'object' && 'hardLink' in file && file.hardLink === removed;
  };
  // Reversed, so that a folder with all its files is tried before each of them.
  return Object.keys(files)
    .reverse()
    .map((removed) => ({
      ...given,
      files: filtered(files, (path) => !`${path}/`.startsWith(`${removed}/`) && !isLinkTo(path, removed)),
    }));
}

function filtered<T extends object>(record: T, keeps: (key: string) => boolean): T {
  return Object.fromEntries(Object.entries(record).filter(([key]) => keeps(key))) as T;
}
