import test from 'ava';
import { FailedLogins } from '#manager/access/login/failed-logins.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const LIMITED = { code: 'TOO_MANY_REQUESTS' };
const right = (): Promise<boolean> => Promise.resolve(true);
const wrong = (): Promise<boolean> => Promise.resolve(false);

test('five failures stop one user at one address for 15 minutes; successes do not count', async (t) => {
  const clock = new VirtualClock();
  const failures = new FailedLogins(clock);
  for (let count = 0; count < 50; count++) await failures.attempt('192.0.2.1', 'ann', right);
  for (let count = 0; count < 5; count++) await failures.attempt('192.0.2.1', 'ann', wrong);
  await t.throwsAsync(failures.attempt('192.0.2.1', 'ann', right), LIMITED);
  t.true(await failures.attempt('192.0.2.1', 'bob', right));
  t.true(await failures.attempt('192.0.2.2', 'ann', right));
  await clock.advance(15 * 60_000);
  t.true(await failures.attempt('192.0.2.1', 'ann', right));
});

test('thirty failures stop a network, whatever names and IPv6 addresses it uses', async (t) => {
  const failures = new FailedLogins(new VirtualClock());
  for (let count = 0; count < 30; count++)
    await failures.attempt(`2001:db8:0:${count}::1`, `u${count}`, wrong);
  await t.throwsAsync(failures.attempt('2001:db8::2', 'ann', right), LIMITED);
  t.true(await failures.attempt('2001:db8:0:100::1', 'ann', right));
});

test('failures from many addresses leave each one attempt, and lock nobody out', async (t) => {
  const failures = new FailedLogins(new VirtualClock());
  for (let count = 0; count < 20; count++) await failures.attempt(`192.0.2.${count}`, 'ann', wrong);
  await t.throwsAsync(failures.attempt('192.0.2.0', 'ann', right), LIMITED);
  t.true(await failures.attempt('198.51.100.1', 'ann', right));
});
