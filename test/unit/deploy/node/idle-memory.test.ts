import test from 'ava';
import { returnMemoryWhenIdle } from '#deploy/node/memory.ts';

const MIB = 1024 * 1024;

/** Simulates a daemon that uses `work` milliseconds of processor time in each interval, `waits` for a CPU, and grows. */
function lookAfter(
  work: readonly number[],
  waits: readonly number[] = [],
  grownMib = 10,
): { givenBackAt: number[]; trimmedAt: number[] } {
  const looks: (() => void)[] = [];
  const givenBackAt: number[] = [];
  const trimmedAt: number[] = [];
  let cpuMs = 0;
  let waitedMs = 0;
  let heldMib = 100;
  let look = 0;
  returnMemoryWhenIdle({
    clock: {
      timer: (_ms, fire) => {
        looks.push(fire);
        return () => undefined;
      },
    },
    cpuMs: () => cpuMs,
    heldBytes: () => heldMib * MIB,
    scheduling: () => ({ ranNs: cpuMs * 1e6, waitedNs: waitedMs * 1e6 }),
    giveBack: () => {
      givenBackAt.push(look);
      cpuMs += 50;
      heldMib = 100;
    },
    trim: () => trimmedAt.push(look),
  });
  for (const usedMs of work) {
    waitedMs += waits[look] ?? 0;
    look++;
    cpuMs += usedMs;
    heldMib += grownMib;
    looks.shift()?.();
  }
  return { givenBackAt, trimmedAt };
}

test('idle memory: is returned when the daemon first becomes idle, and not again without work', (t) => {
  t.deepEqual(lookAfter([500, 300, 10, 10, 10]), { givenBackAt: [3], trimmedAt: [] });
});

test('idle memory: is returned again when the daemon is idle after work', (t) => {
  t.deepEqual(lookAfter([10, 4000, 4000, 10, 10]), { givenBackAt: [1, 4], trimmedAt: [3] });
});

test('idle memory: a daemon that waits for a CPU is not idle, however little it runs', (t) => {
  t.deepEqual(lookAfter([150, 10, 10, 10], [3800, 200, 5, 5]).givenBackAt, [3]);
});

test('idle memory: small amounts of work add up', (t) => {
  t.deepEqual(lookAfter([0, ...Array.from({ length: 30 }, () => 110)]), {
    givenBackAt: [1, 11, 21, 31],
    trimmedAt: [],
  });
});

test('idle memory: the checks of an idle daemon cause a collection only when their garbage has added up', (t) => {
  const checks = Array.from({ length: 300 }, () => 100);
  t.deepEqual(lookAfter(checks, [], 0).givenBackAt, [1]);
  t.deepEqual(lookAfter(checks, [], 1 / 16).givenBackAt, [1, 129, 257]);
});

test('idle memory: a daemon that is never idle returns freed memory periodically', (t) => {
  t.deepEqual(lookAfter(Array.from({ length: 12 }, () => 2000)), {
    givenBackAt: [],
    trimmedAt: [3, 6, 9, 12],
  });
});

test('idle memory: nothing is returned while the daemon works, and nothing after it has stopped', (t) => {
  t.deepEqual(lookAfter([900, 900, 900]), { givenBackAt: [], trimmedAt: [] });
  let cancelled = 0;
  const returning = returnMemoryWhenIdle({
    clock: { timer: () => () => void cancelled++ },
    cpuMs: () => 0,
    heldBytes: () => 0,
    scheduling: () => ({ ranNs: 0, waitedNs: 0 }),
    giveBack: () => t.fail(),
    trim: () => t.fail(),
  });
  returning[Symbol.dispose]();
  t.is(cancelled, 1);
});
