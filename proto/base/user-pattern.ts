import { createRequire } from 'node:module';
import type { RE2JS } from 're2js';
import { invalid, type ShoalError } from './errors.ts';
import { yieldToEventLoop } from './yield-to-event-loop.ts';

/*
 * Regular expressions that users write. V8's engine backtracks, so that a pattern such as `(.*)*x` would block the daemon for
 * years. Only log searches use it, in a thread that can be ended. The main thread uses Docker's engine, RE2.
 *
 * RE2 takes at most one step for each instruction of a pattern and each character of a text, and a step takes up to 0.1 µs.
 */

/** In instructions. It allows 150 ids of 64 characters as alternatives. */
const SIZE_MAX = 10_000;
/** A Unicode class, or a range that ends outside ASCII, takes as long to compile as this many instructions. */
const WIDE_CLASS_SIZE = 100;
const WIDE_CLASS = /\\[pP]|-(?:\\x\{|\P{ASCII})/gu;
const REPETITION = /\{(?:\d+,)?(\d{1,4}),?\}/g;

/** Steps without a pause, such as a pattern of 50 instructions for 1,000 labels. */
const STEPS_MAX = 2_000_000;
const TURN_STEPS = STEPS_MAX / 10;
/** Steps in turns, such as 100 patterns for the names of 1,000 containers. */
const SEARCH_STEPS_MAX = 100 * STEPS_MAX;
/** Compiling counts as a text of this length, which bounds the patterns of a search without texts. */
const COMPILE_CHARS = 1_000;

export interface LinearPattern {
  readonly program: RE2JS;
  readonly size: number;
}

/** Compiles a pattern for V8, with Go's notations for leading flags and named groups. Throws SyntaxError for an invalid one. */
export function parseUserPattern(text: string): RegExp {
  const [, flags = '', source = ''] = /^(?:\(\?([ims]+)\))?(.*)$/s.exec(text) ?? [];
  return new RegExp(source.replaceAll('(?P<', '(?<'), flags);
}

/** Compiles a pattern by the rules of Go. Throws INVALID_ARGUMENT if it is too large, and RE2's error if it is invalid. */
export function parseLinearPattern(text: string): LinearPattern {
  // RE2's own limit is reached only after a second, so each stage is measured before it runs.
  const written = writtenSize(text);
  if (written > SIZE_MAX || expandedSize(text) > SIZE_MAX)
    throw invalid(
      `the regular expression ${shortened(text)} is too large: expected at most ${SIZE_MAX} characters with its repetitions written out, and fewer with Unicode classes`,
    );
  const program = re2().RE2JS.compile(text);
  return { program, size: Math.max(written, program.programSize()) };
}

/** Returns the texts in which the pattern matches. Throws INVALID_ARGUMENT if that could take too long without a pause. */
export function matchingTexts({ program, size }: LinearPattern, texts: readonly string[]): string[] {
  if (size * charsOf(texts) > STEPS_MAX) throw tooMuchWork(program, texts);
  // `test` builds an automaton, whose steps take up to ten times as long.
  return texts.filter((text) => program.matcher(text).find());
}

/**
 * Returns the texts in which any of the patterns matches, and lets other work run meanwhile. An invalid pattern matches nothing.
 * Throws INVALID_ARGUMENT if a pattern is too large, or all together are too much work.
 */
export async function searchTexts(patterns: readonly string[], texts: readonly string[]): Promise<string[]> {
  const found: string[][] = [];
  for (const pattern of await parseAll(patterns, texts))
    for (const turn of inTurns(texts, TURN_STEPS / pattern.size)) {
      await yieldToEventLoop();
      found.push(matchingTexts(pattern, turn));
    }
  return found.flat();
}

async function parseAll(patterns: readonly string[], texts: readonly string[]): Promise<LinearPattern[]> {
  const parsed: LinearPattern[] = [];
  let sizeLeft = SEARCH_STEPS_MAX / (COMPILE_CHARS + charsOf(texts));
  for (const text of patterns) {
    await yieldToEventLoop();
    try {
      const pattern = parseLinearPattern(text);
      sizeLeft -= pattern.size;
      if (sizeLeft < 0) throw tooMuchWork(pattern.program, texts);
      parsed.push(pattern);
    } catch (error) {
      if (!(error instanceof re2().RE2JSSyntaxException)) throw error;
    }
  }
  return parsed;
}

/** Yields the texts in groups of at most `charsMax`. A longer text is a group of its own. */
function* inTurns(texts: readonly string[], charsMax: number): Generator<string[]> {
  let [turn, chars] = [[] as string[], 0];
  for (const text of texts) {
    chars += charsOf([text]);
    if (chars > charsMax) {
      yield turn;
      [turn, chars] = [[], charsOf([text])];
    }
    turn.push(text);
  }
  yield turn;
}

/** The end of a text takes steps, too. */
function charsOf(texts: readonly string[]): number {
  return texts.reduce((sum, { length }) => sum + length + 1, 0);
}

/** Returns a bound on the work of parsing a pattern. The copies of a repeated part share its tree, so counts only add up. */
function writtenSize(text: string): number {
  const counts = text.matchAll(REPETITION).reduce((sum, [, count]) => sum + Number(count), 0);
  return text.length + counts + WIDE_CLASS_SIZE * (text.match(WIDE_CLASS)?.length ?? 0);
}

/** A parsed pattern of re2js, with its repetitions written out. */
interface Tree {
  readonly constructor: { readonly Op: { readonly LITERAL: number } };
  readonly op: number;
  readonly runes: readonly number[];
  readonly subs: readonly Tree[];
}

/** Returns about the number of instructions of a pattern. Stops counting above `SIZE_MAX`. */
function expandedSize(text: string): number {
  // Only a set parses a pattern without compiling it.
  const set = new (re2().RE2Set)();
  set.add(text);
  const waiting = [...set.regexps] as Tree[];
  let size = 0;
  for (let tree = waiting.pop(); tree !== undefined && size <= SIZE_MAX; tree = waiting.pop()) {
    size += tree.op === tree.constructor.Op.LITERAL ? tree.runes.length : 1;
    waiting.push(...tree.subs);
  }
  return size;
}

function tooMuchWork(program: RE2JS, texts: readonly string[]): ShoalError {
  return invalid(
    `the regular expression ${shortened(program.pattern())} is too much work for names of ${charsOf(texts) - texts.length} characters in all: use fewer or shorter expressions, with fewer repetitions`,
  );
}

function shortened(text: string): string {
  return text.length > 60 ? `${text.slice(0, 60)}…` : text;
}

/** Most daemons never get such a pattern, and save the library's memory. */
function re2(): typeof import('re2js') {
  return createRequire(import.meta.url)('re2js') as typeof import('re2js');
}
