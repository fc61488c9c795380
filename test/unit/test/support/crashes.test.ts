import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { forgetCrash, noteExit } from '../../../support/crashes.ts';
import { timeLimit, waitFor } from '../../../support/wait-for.ts';

test("waits: end with the daemon's log when it has crashed, but not when a test has ended it", async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-crash-'));
  t.teardown(forgetCrash);
  const node = { name: 'm1', logFile: join(folder.path, 'log') };
  writeFileSync(node.logFile, 'TypeError: planted\n');
  const limit = timeLimit();
  noteExit(node, null, 'SIGKILL');
  noteExit(node, 0, null);
  t.false(limit.aborted);

  const wait = waitFor('the task runs', () => false);
  noteExit(node, 1, null);
  await t.throwsAsync(wait, {
    message: /the task runs: the daemon of m1 has crashed \(exit code 1\):\nTypeError: planted/,
  });
  t.true(limit.aborted);
  forgetCrash();
  t.false(timeLimit().aborted);
});
