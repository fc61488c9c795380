import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import test from 'ava';
import { findProgram } from '#proto/base/find-program.ts';
import { RECIPES } from '../../support/e2e/ci-recipes.ts';

test('the recipe for GitHub passes actionlint, with shellcheck for its commands', (t) => {
  t.truthy(findProgram('shellcheck'));
  const { status, stdout, stderr } = spawnSync('actionlint', [join(RECIPES, 'github.yml')], {
    encoding: 'utf8',
  });
  t.deepEqual({ status, stdout, stderr }, { status: 0, stdout: '', stderr: '' });
});
