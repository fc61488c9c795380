import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import test from 'ava';
import { testSeeds } from '#test/support/seeds.ts';
import { IS_EXHAUSTIVE } from '#test/support/suite.ts';

const MAIN = join(import.meta.dirname, '../chaos/main.ts');
const HISTORIES = IS_EXHAUSTIVE ? 6 : 4;

test(`chaos: ${HISTORIES} operators' histories break no rule`, async (t) => {
  t.timeout(60 * 60_000);
  const chaos = spawn(
    process.execPath,
    [MAIN, '--at-once', '4', '--seeds', ...testSeeds(HISTORIES).map(String)],
    {
      stdio: ['ignore', 'inherit', 'inherit'],
    },
  );
  t.deepEqual(await once(chaos, 'exit'), [0, null]);
});
