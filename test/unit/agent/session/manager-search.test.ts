import test from 'ava';
import { settlePromises } from '../../../support/virtual-clock.ts';
import { type Line, PERIOD_MS, scene } from './scene.ts';

const NO_LEADER = 'the manager knows no leader';
const MANAGERS = ['m1:1', 'm2:1', 'm3:1'];

/** Begins a session as a manager that cannot serve the node. */
async function welcomeUnserved(line: Line): Promise<void> {
  line.say({ welcome: { sessionId: 's', heartbeatPeriodMs: PERIOD_MS } });
  line.say({ serving: { cannotServe: NO_LEADER } });
  line.assign({ complete: true });
  await settlePromises();
}

test('unserved node: moves to the manager that can serve it, before it takes outdated assignments', async (t) => {
  const cannotServe = (addr: string): string => (addr === 'm3:1' ? '' : NO_LEADER);
  await using at = await scene({ managers: MANAGERS, local: () => 'm1:1', cannotServe });
  const first = await at.line();
  await welcomeUnserved(first);
  t.true(first.ended);
  t.is((await at.line()).addr, 'm3:1');
  t.deepEqual(at.assigned, []);
});

test('unserved node: keeps its session while no manager can serve it, and moves when one can', async (t) => {
  let serving = '';
  const cannotServe = (addr: string): string => (addr === serving ? '' : NO_LEADER);
  await using at = await scene({ managers: MANAGERS, local: () => 'm1:1', cannotServe });
  const first = await at.line();
  await welcomeUnserved(first);
  await at.clock.advance(60_000);
  t.false(first.ended);
  t.is(at.assigned.length, 1);
  serving = 'm2:1';
  await at.clock.advance(3_000);
  t.true(first.ended);
  t.is((await at.line()).addr, 'm2:1');
});

test('unserved node: stops asking others when its manager can serve it again', async (t) => {
  await using at = await scene({ managers: MANAGERS, cannotServe: () => NO_LEADER });
  const line = await at.line();
  await welcomeUnserved(line);
  line.say({ serving: { cannotServe: '' } });
  await settlePromises();
  const calls = at.lines.length;
  await at.clock.advance(60_000);
  t.deepEqual([at.lines.length, line.ended], [calls, false]);
});

test('restarted node: takes assignments from before its tasks only from a manager with a leader', async (t) => {
  await using at = await scene({ managers: ['m1:1'], storedVersion: 100 });
  await welcomeUnserved(await at.line());
  await at.clock.advance(60_000);
  await welcomeUnserved(await at.line());
  t.deepEqual(at.assigned, []);
  (await at.line()).welcome({ complete: true, version: 90 });
  await settlePromises();
  t.is(at.session.assigned().version, 90);
});
