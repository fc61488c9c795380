import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { startExec } from '#agent/core/linux/processes/exec-process.ts';
import { systemClock } from '#proto/base/clock.ts';

/** Starts a process whose runtime has written this pid file and ended before the event loop turns, as on a busy node. */
async function pidOfEnded(pidFile: string): Promise<number | undefined> {
  using parent = mkdtempDisposableSync(join(tmpdir(), 'shoal-test-exec-'));
  const folder = join(parent.path, 'x');
  const code = async (): Promise<number> => {
    writeFileSync(join(folder, 'pid'), pidFile);
    return 0;
  };
  const streams = { stdin: false, stdout: false, stderr: false };
  const process = { args: ['true'], terminal: false };
  const { pid } = await startExec({ folder, containerId: 'c', process, startMsMax: 180_000, ...streams }, {
    runtime: { crun: 'crun', stateRoot: parent.path },
    spawner: { code },
    clock: systemClock,
    group: { processes: () => [] },
  } as never);
  return pid;
}

test('exec: has the pid of a process whose end is seen first, so that its children can be found', async (t) => {
  t.is(await pidOfEnded('4194303'), 4194303);
});

test('exec: has no pid if the runtime has ended without writing one', async (t) => {
  t.is(await pidOfEnded(''), undefined);
});
