import { mkdtempDisposableSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { install, pathAdvice } from '#deploy/package/install/install.ts';
import { writeTree } from '#deploy/package/tree.ts';

const SCRIPT = Buffer.from('#!/bin/sh\n');

test('install: says when the shell would find no shoal, or another one', (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-path-'));
  writeTree(
    folder.path,
    new Map(['own', 'old', 'node_modules/.bin'].map((name) => [`${name}/shoal`, SCRIPT])),
  );
  const advice = (names: readonly string[], SHELL = '/bin/zsh'): string =>
    pathAdvice(join(folder.path, 'own/shoal'), {
      SHELL,
      PATH: names.map((name) => join(folder.path, name)).join(':'),
    }) ?? '';
  t.is(advice(['node_modules/.bin', 'own', 'old']), '');
  t.regex(advice(['old', 'own']), /^PATH leads to .*old\/shoal instead/);
  t.regex(advice(['none']), /not in PATH.*\.zshrc:\n {2}export PATH=".*\/own:\$PATH"$/);
  t.regex(advice(['none'], '/usr/bin/fish'), /fish_add_path/);
});

test('install: does not overwrite another program', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-path-'));
  writeTree(folder.path, new Map([['bin/shoal', SCRIPT]]));
  await t.throwsAsync(install(folder.path), { message: /bin\/shoal is another program/ });
  t.deepEqual(readFileSync(join(folder.path, 'bin/shoal')), SCRIPT);
});
