import test from 'ava';
import { DataPlaneUpdater } from '#agent/session/applied-version.ts';
import { nullLog } from '#proto/base/log.ts';
import { nodeAssignments } from '#test/support/agent-tasks.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

test('data plane that keeps failing: holds up the tasks of the cluster for 10 seconds, once for each outage', async (t) => {
  const clock = new VirtualClock();
  let isFailing = true;
  const applyNetwork = (): Promise<void> => (isFailing ? Promise.reject(new Error('no')) : Promise.resolve());
  await using updater = new DataPlaneUpdater({ applyNetwork }, clock, nullLog);
  let reported = 0;
  const reportedAfter = async (version: number, ms: number): Promise<number> => {
    updater.update({ ...nodeAssignments([]), version }, (applied) => (reported = applied));
    for (let passed = 0; passed < ms; passed += 500) await clock.advance(500);
    return reported;
  };
  t.is(await reportedAfter(1, 8_000), 0);
  t.is(await reportedAfter(2, 4_000), 2);
  t.is(await reportedAfter(3, 500), 3);
  isFailing = false;
  t.is(await reportedAfter(4, 500), 4);
  isFailing = true;
  t.is(await reportedAfter(5, 8_000), 4);
});
