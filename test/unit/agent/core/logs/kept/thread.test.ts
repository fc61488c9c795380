import test from 'ava';
import { KeptLogs } from '#agent/core/logs/kept/kept-logs.ts';
import { keptLogLimits } from '#agent/core/logs/kept/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import { LogLab, taskOf } from '#test/support/engine/log-lab.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { repeatUntil } from '#test/support/wait-for.ts';

const WEB = taskOf('web');

test('thread: a pattern that would run for ever is ended and refused', async (t) => {
  using lab = new LogLab();
  lab.write(WEB, `${'a'.repeat(100)}\n`);
  const clock = new VirtualClock();
  const modules = { clock, log: nullLog, presentTasks: () => lab.present };
  await using logs = new KeptLogs({ folder: lab.folder, limits: keptLogLimits() }, modules);
  let failure: unknown;
  const search = logs.search({ names: [], follow: false, pattern: '(a+)+b' }, new AbortController().signal);
  void Array.fromAsync(search).catch((error: unknown) => (failure = error));
  await repeatUntil(
    () => failure !== undefined,
    () => clock.advance(1_000),
  );
  t.like(failure, { code: 'INVALID_ARGUMENT' });
  t.regex(String(failure), /\(a\+\)\+b takes more than 6 s/);
});

test('thread: each search finds its own lines, after one that has finished or was left early', async (t) => {
  using lab = new LogLab();
  lab.write(WEB, 'one\ntwo\n');
  const clock = new VirtualClock();
  const modules = { clock, log: nullLog, presentTasks: () => lab.present };
  await using logs = new KeptLogs({ folder: lab.folder, limits: keptLogLimits() }, modules);
  const search = (text: string) =>
    logs.search({ names: [], follow: false, text }, new AbortController().signal);
  const find = async (text: string): Promise<string> =>
    Buffer.concat((await Array.fromAsync(search(text))).flat().map(({ data }) => data)).toString();
  t.deepEqual([await find('one'), await find('two')], ['one\n', 'two\n']);
  for await (const _ of search('one')) break;
  t.deepEqual(await Promise.all([find('two'), find('one')]), ['two\n', 'one\n']);
  await clock.advance(60_000);
  t.is(await find('one'), 'one\n');
});
