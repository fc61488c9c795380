import test from 'ava';
import { exitReason, unhealthyReason } from '#agent/exec/container/exit-reason.ts';

test('exit reason: names signals, and a lack of memory only as far as it is known', (t) => {
  const reason = (exitCode: number, oomKilled = false) => exitReason({ exitCode, oomKilled });
  t.deepEqual([reason(0), reason(1), reason(128), reason(255), reason(0, true)], Array(5).fill(undefined));
  t.is(reason(134), 'ended by SIGABRT');
  t.is(reason(139), 'ended by SIGSEGV');
  t.regex(reason(127) ?? '', /not found/);
  t.is(reason(137), 'ended by SIGKILL, or by a restart of its node');
  t.is(reason(137, true), 'container was killed: out of memory');
  t.is(reason(1, true), 'a process of the container was killed before: out of memory');
});

function reasonOf(ExitCode: number, Output: string): string {
  const Log = [{ Start: '', End: '', ExitCode, Output }];
  return unhealthyReason({ Status: 'unhealthy', FailingStreak: 1, Log }).replace(
    'dockerexec: unhealthy container: ',
    '',
  );
}

test('unhealthy reason: has the result of the last check as one line of text', (t) => {
  t.is(reasonOf(1, ''), 'health check exited with 1 and no output');
  t.is(reasonOf(7, '\u001b[31mno\u001b[0m\r\n\tdb\0\uFFFD\n'), 'health check exited with 7: no db');
  t.is(reasonOf(-1, 'Health check exceeded timeout (1s)'), 'Health check exceeded timeout (1s)');
});

test('unhealthy reason: long output keeps its beginning and its end', (t) => {
  const reason = reasonOf(1, `first ${'😀'.repeat(1_000)} last`);
  t.regex(reason, /^health check exited with 1: first 😀{94} … 😀{195} last$/u);
});
