import { spawn } from 'node:child_process';
import { once } from 'node:events';
import test from 'ava';
import { script } from '#agent/volumes/database/source/task-programs.ts';

test('a script that is given up leaves no orphan to the database, and runs no further command', async (t) => {
  const [program = '', ...args] = script('line=$(echo waiting >&2; head -n 1 <&3); exit 0');
  const shell = spawn(program, args, { stdio: ['ignore', 'ignore', 'pipe', 'pipe'] });
  const exit = once(shell, 'exit');
  await once(shell.stderr as NodeJS.ReadableStream, 'data');
  shell.kill('SIGTERM');
  (shell.stdio[3] as NodeJS.WritableStream).end('done\n');
  t.deepEqual(await exit, [143, null]);
});
