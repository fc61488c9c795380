import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test from 'ava';
import { firstOutput } from '#agent/core/logs/first-output.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { repeatUntil, waitFor } from '#test/support/wait-for.ts';

const NEVER = new AbortController().signal;

test('first output: a reader of a new container waits for its first line, or else for a short time', async (t) => {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'shoal-first-output-'));
  const clock = new VirtualClock();
  const ended: string[] = [];
  for (const name of ['talker', 'silent'])
    void firstOutput(join(folder.path, name), clock.wallMs(), NEVER, clock).then(() => ended.push(name));
  writeFileSync(join(folder.path, 'talker'), 'hi\n');
  await waitFor('the line ends a wait', () => ended.length > 0);
  t.deepEqual(ended, ['talker']);
  await repeatUntil(
    () => ended.length === 2,
    () => clock.advance(100),
  );
});
