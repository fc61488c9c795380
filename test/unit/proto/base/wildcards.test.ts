import test from 'ava';
import { anyExcept, exactly, WildcardPattern } from '#proto/base/wildcards.ts';
import { PathPatterns } from '#proto/dockerfile/ignore.ts';
import { withoutMatch, withReplacement } from '#proto/dockerfile/shell-patterns.ts';
import { patternOf } from '#proto/image/pattern.ts';
import fc from '#test/support/fast-check.ts';

/* Regular expressions are the reference, on inputs that are too short for them to be slow. */

const TEXT = fc.string({ unit: fc.constantFrom('a', 'a', 'b', '/', '\n', '😀'), maxLength: 7 });

/** Generates a pattern and the sources of its elements as regular expressions. */
function patterns(sources: Readonly<Record<string, string>>) {
  return fc
    .array(fc.constantFrom(...Object.keys(sources)), { maxLength: 5 })
    .map((parts) => ({ pattern: parts.join(''), sources: parts.map((part) => sources[part]) }));
}

test('wildcards: a shell pattern matches the same texts as its regular expression', async (t) => {
  const all = patterns({
    a: 'a',
    '/': '/',
    '😀': '😀',
    '*': '[^/]*',
    '?': '[^/]',
    '[^a]': '[^a]',
    '\\b': 'b',
  });
  const property = fc.property(all, TEXT, ({ pattern, sources }, text) => {
    const expected = new RegExp(`^${sources.join('')}$`, 'su').test(text);
    return patternOf(pattern)?.test(text) === expected;
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: 2_000 }));
});

test('wildcards: ** matches the same paths as its regular expression', async (t) => {
  const all = patterns({ a: 'a', 'b/': 'b/', '*a': '[^/]*a', '?': '[^/]', '**/': '(.*/)?' });
  const property = fc.property(all, TEXT, ({ pattern, sources }, text) => {
    const expected = new RegExp(`^${sources.join('')}[^/]$`, 'su').test(text);
    return new PathPatterns([`${pattern}?`]).match(text, undefined).isMatch === expected;
  });
  await t.notThrowsAsync(fc.assert(property, { numRuns: 2_000 }));
});

test('wildcards: the modifiers of variables remove and replace what a regular expression would', async (t) => {
  const all = patterns({ a: 'a', b: 'b', '😀': '😀', '*': '[^\\n]*', '?': '[^\\n]' });
  const reversed = (text: string): string => [...text].reverse().join('');
  const property = fc.property(all, TEXT, ({ pattern, sources }, text) => {
    const [forwards, backwards] = [sources.join(''), sources.toReversed().join('')];
    const cut = (source: string, from: string): string => from.replace(new RegExp(`^${source}`, 'u'), '');
    const lazy = (source: string): string => source.replaceAll('*', '*?');
    let previousEnd = -1;
    const everywhere = text.replace(new RegExp(forwards, 'gu'), (match, start: number) => {
      const isAdjacent = match === '' && start === previousEnd;
      previousEnd = start + match.length;
      return isAdjacent ? '' : '_';
    });
    t.deepEqual(
      [
        ...['#', '##', '%', '%%'].map((modifier) => withoutMatch(text, modifier, pattern)),
        ...[false, true].map((isAll) => withReplacement(text, pattern, '_', isAll)),
      ],
      [
        ...[lazy(forwards), forwards].map((source) => cut(source, text)),
        ...[lazy(backwards), backwards].map((source) => reversed(cut(source, reversed(text)))),
        text.replace(new RegExp(forwards, 'u'), '_'),
        everywhere,
      ],
    );
  });
  await fc.assert(property, { numRuns: 1_000 });
});

test('wildcards: patterns that would backtrack without end get their result', (t) => {
  const [name, pattern] = ['a'.repeat(200), `${'*a'.repeat(50)}b`];
  t.false(patternOf(pattern)?.test(name));
  t.true(patternOf(pattern)?.test(`${name}b`));
  t.false(new PathPatterns([`${'**/a/'.repeat(30)}b`]).matches(`${'a/'.repeat(60)}c`));
  for (const modifier of ['#', '##', '%', '%%']) t.is(withoutMatch(name, modifier, `b${pattern}`), name);
  t.is(withReplacement(name, pattern, '', true), name);
});

test('wildcards: a long pattern on a long text is refused', (t) => {
  const pattern = new WildcardPattern(Array.from({ length: 100 }, () => [anyExcept(), exactly('a')]).flat());
  t.throws(() => pattern.test('a'.repeat(100_000)), { code: 'INVALID_ARGUMENT', message: /too long/ });
});
