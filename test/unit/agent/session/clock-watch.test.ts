import test from 'ava';
import { clockOffIn } from '#agent/session/clock-offset.ts';
import { ClockWatch } from '#agent/session/clock-watch.ts';
import { Conditions } from '#proto/base/conditions.ts';
import { nullLog } from '#proto/base/log.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;

interface Facts {
  /** By how much each manager's clock is ahead; undefined: it does not answer. */
  managers: readonly (number | undefined)[];
  /** When the certificate was issued, relative to this node's time. */
  issuedInMs?: number;
  areOthersOff?: boolean;
  rootValidInMs?: number;
}

async function watching(facts: Facts) {
  const clock = new VirtualClock();
  const conditions = new Conditions({ log: nullLog });
  const fromMs = clock.wallMs() + (facts.issuedInMs ?? 0) - HOUR_MS;
  const seen = { renewals: 0, message: () => clockOffIn(conditions.list()) };
  const watch = new ClockWatch({
    ...{ clock, conditions },
    identity: { validity: () => ({ fromMs, untilMs: fromMs + 90 * DAY_MS }) },
    otherManagers: () => facts.managers.map((_, index) => String(index)),
    askTime: async (addr) => {
      const aheadMs = facts.managers[Number(addr)];
      if (aheadMs === undefined) throw new Error('no answer');
      return { nowMs: clock.wallMs() + aheadMs };
    },
    isCertificateRefused: () => false,
    areOthersOff: () => facts.areOthersOff ?? false,
    rootValidFromMs: () => clock.wallMs() + (facts.rootValidInMs ?? 0),
    renewNow: () => void seen.renewals++,
  });
  await clock.advance(0);
  return Object.assign(seen, { clock, [Symbol.asyncDispose]: () => watch[Symbol.asyncDispose]() });
}

test('clock watch: names the offset to the managers, and ends the condition when it is gone', async (t) => {
  const facts: Facts = { managers: [0, undefined] };
  await using node = await watching(facts);
  facts.managers = [DAY_MS, undefined];
  await node.clock.advance(63_000);
  t.regex(node.message() ?? '', /about 1 day behind that of the managers/);
  facts.managers = [-2 * HOUR_MS];
  await node.clock.advance(10_000);
  t.regex(node.message() ?? '', /about 2 hours ahead of that of the managers/);
  facts.managers = [0];
  await node.clock.advance(10_000);
  t.is(node.message(), undefined);
});

test('clock watch: one manager with a wrong clock gives no other node the condition', async (t) => {
  await using node = await watching({ managers: [DAY_MS, 0, 0] });
  t.is(node.message(), undefined);
});

test('clock watch: without the time of a manager, a certificate that is not valid yet names the clock', async (t) => {
  await using node = await watching({ managers: [undefined], issuedInMs: DAY_MS });
  t.regex(node.message() ?? '', /not valid yet: its clock is behind/);
});

for (const managers of [[0], []])
  test(`clock watch: replaces a certificate from the future, with ${managers.length} other managers`, async (t) => {
    await using node = await watching({ managers, issuedInMs: 200 * DAY_MS });
    await node.clock.advance(120_000);
    t.is(node.renewals, 1);
  });

for (const facts of [{ managers: [DAY_MS] }, { managers: [], areOthersOff: true }])
  test(`clock watch: keeps the certificate while the clock is off, with ${facts.managers.length} other managers`, async (t) => {
    await using node = await watching({ ...facts, issuedInMs: DAY_MS });
    t.regex(node.message() ?? '', /clock/);
    t.is(node.renewals, 0);
  });

test('clock watch: a root that is not valid yet is named with its remedy', async (t) => {
  await using node = await watching({ managers: [], rootValidInMs: 200 * DAY_MS });
  t.regex(
    node.message() ?? '',
    /root certificate of the swarm is only valid from .* "docker swarm ca --rotate"/,
  );
});

test('clock watch: a manager with the same wrong clock does not hide it', async (t) => {
  await using node = await watching({ managers: [0, DAY_MS, DAY_MS] });
  t.regex(node.message() ?? '', /about 1 day behind/);
});
