import test from 'ava';
import type { ContainerSummary } from '#agent/core/engine.ts';
import { reportOomKills } from '#agent/exec/container/oom-reports.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('oom reports: of a kill each second, the first is reported at once and the others every 30 seconds', async (t) => {
  const clock = new VirtualClock();
  const count = (): number => 1 + Math.floor(clock.monotonicMs() / 1_000);
  const containers = {
    summary: () => ({ oomKill: { count: count() } }) as ContainerSummary,
    waitForOomKill: async () => undefined,
  };
  const ended = new AbortController();
  const reported: number[] = [];
  const reporting = reportOomKills('c', { clock, containers }, () => reported.push(count()), ended.signal);
  await clock.advance(70_000);
  ended.abort(new Error('ended'));
  await t.throwsAsync(reporting);
  t.deepEqual(reported, [1, 31, 61]);
});
