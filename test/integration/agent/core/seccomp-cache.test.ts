import { globSync, truncateSync } from 'node:fs';
import { join } from 'node:path';
import test from 'ava';
import { EngineLab } from '#test/support/engine/engine-lab.ts';

test('seccomp cache: a filter that a power loss has cut short is compiled again', async (t) => {
  await using lab = await EngineLab.open('seccomp');
  await lab.shell('true');
  await lab.engine[Symbol.asyncDispose]();
  const filters = globSync(join(lab.folder, 'data/seccomp/*'));
  t.not(filters.length, 0);
  for (const file of filters) truncateSync(file, 64);
  await lab.openEngine();
  t.regex((await lab.shell('grep Seccomp: /proc/self/status')).out, /2/);
});
