import test from 'ava';
import { PassMonitor } from '#agent/volumes/transfer/pass-monitor.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

function watchedPass() {
  const clock = new VirtualClock();
  const failures: string[] = [];
  const monitor = new PassMonitor(
    { volume: 'db', hostname: 'w1' },
    { clock, onProgress: () => undefined, onStall: ({ message }) => failures.push(message) },
  );
  return { clock, monitor, failures };
}

test('pass: fails two minutes after its last progress', async (t) => {
  const { clock, monitor, failures } = watchedPass();
  await clock.advance(100_000);
  monitor.received(1);
  await clock.advance(119_000);
  t.deepEqual(failures, []);
  await clock.advance(1_000);
  t.regex(failures.join(), /volume db to node w1 has made no progress for 120 seconds/);
});

test('pass: a stall of the daemon does not count as time without progress', async (t) => {
  const { clock, failures } = watchedPass();
  await clock.stall(600_000);
  t.deepEqual(failures, []);
});
