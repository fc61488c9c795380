import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import test from 'ava';

const MAIN = join(import.meta.dirname, '../chaos/main.ts');
const HISTORIES = 24;

test(`chaos: ${HISTORIES} operators' histories with fresh seeds break no rule`, async (t) => {
  t.timeout(60 * 60_000);
  const chaos = spawn(process.execPath, [MAIN, '--histories', String(HISTORIES), '--at-once', '6'], {
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  t.deepEqual(await once(chaos, 'exit'), [0, null]);
});
