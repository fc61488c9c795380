import test from 'ava';
import { ShoalError } from '#proto/base/errors.ts';
import { ignorePatternsIn, PathPatterns } from '#proto/dockerfile/ignore.ts';
import fc from '#test/support/fast-check.ts';

const patternsOf = (file: string): PathPatterns => new PathPatterns(ignorePatternsIn(file));

const CASES: readonly [patterns: string, path: string, ignored: boolean][] = [
  ['*.md', 'README.md', true],
  ['*.md', 'docs/README.md', false],
  ['**/*.md', 'README.md', true],
  ['**/*.md', 'a/b/README.md', true],
  ['docs', 'docs/a/b', true],
  ['/docs/', 'docs/a', true],
  ['docs', 'other/docs', false],
  ['**/docs', 'other/docs/x', true],
  ['a/**', 'a/b/c', true],
  ['a/**', 'a', false],
  ['a/**/z', 'a/z', true],
  ['a/**/z', 'a/b/c/z', true],
  ['**', 'anything/at/all', true],
  ['**.log', 'a/b.log', true],
  ['**.lo?', 'a/b.log', false],
  ['**/*.log\n!keep', 'keep/a.log', true],
  ['[!a]', '!', true],
  ['[z-a]', 'b', false],
  ['[\\]\\-]', '-', true],
  ['?.txt', 'a.txt', true],
  ['?.txt', 'ab.txt', false],
  ['[a-c].txt', 'b.txt', true],
  ['[^a-c].txt', 'b.txt', false],
  ['a\\*b', 'a*b', true],
  ['a\\*b', 'axb', false],
  ['a.b', 'axb', false],
  ['a+(b)|c$', 'a+(b)|c$', true],
  ['# a comment\n\n  spaced  ', 'spaced', true],
  ['*\n!keep', 'keep', false],
  ['*\n!keep', 'keep/in', false],
  ['*\n!keep\nkeep/not', 'keep/not', true],
  ['*.md\n!README*.md\nREADME-secret.md', 'README-secret.md', true],
  ['./a/../b', 'b', true],
  ['.', 'a', false],
  ['\ufeffa', 'a', true],
];

test('dockerignore: patterns match as in Docker, and the last match decides', (t) => {
  for (const [patterns, path, ignored] of CASES) {
    t.is(patternsOf(patterns).matches(path), ignored, `${JSON.stringify(patterns)} on ${path}`);
  }
});

test('dockerignore: a malformed pattern is refused with its line', (t) => {
  for (const line of ['[a', 'a\\', '[]', '[^]', '[a-]', '[-a]', '!']) {
    t.throws(() => patternsOf(line), { instanceOf: ShoalError, message: /pattern/ }, line);
  }
});

test('dockerignore: a plain path matches itself and its content; any other text is parsed or refused', async (t) => {
  const path = fc.array(
    fc.stringMatching(/^[a-z0-9 ()+.$|-]{1,6}$/).filter((part) => !/^[.]+$|^ | $|^#/.test(part)),
    { minLength: 1, maxLength: 3 },
  );
  await fc.assert(
    fc.property(path, (parts) => {
      const patterns = patternsOf(parts.join('/'));
      t.true(patterns.matches(parts.join('/')));
      t.true(patterns.matches([...parts, 'in'].join('/')));
      t.false(patterns.matches(`${parts.join('/')}x`));
    }),
  );
  await fc.assert(
    fc.property(fc.string(), fc.string(), (line, name) => {
      try {
        patternsOf(line).matches(name);
      } catch (error) {
        t.true(error instanceof ShoalError, String(error));
      }
    }),
    { numRuns: 2000 },
  );
});
