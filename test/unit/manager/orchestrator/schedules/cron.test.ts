import test from 'ava';
import { parseCron } from '#manager/orchestrator/schedules/cron.ts';
import { nextTime } from '#manager/orchestrator/schedules/next-time.ts';
import { messageOf } from '#proto/base/errors.ts';
import fc from '#test/support/fast-check.ts';

/** The next scheduled times after `from`, as ISO 8601 to the minute. */
function times(expression: string, zone: string, from: string, count: number): string[] {
  const found: string[] = [];
  let atMs: number | undefined = Date.parse(from);
  while (found.length < count) {
    atMs = nextTime(parseCron(expression), zone, atMs);
    if (atMs === undefined) break;
    found.push(new Date(atMs).toISOString().slice(0, 16));
  }
  return found;
}

function refusal(expression: string): string {
  try {
    parseCron(expression);
    return '';
  } catch (error) {
    return messageOf(error);
  }
}

test('cron expression: names, ranges, steps, lists and shortcuts', (t) => {
  const same: readonly (readonly [string, string])[] = [
    ['@daily', '0 0 * * *'],
    ['@Hourly', '0 * * * *'],
    ['  0   3 * * *  ', '0 3 * * *'],
    ['0 3 * jan-mar MON', '0 3 * 1,2,3 1'],
    ['*/15 8-10/2 * * *', '0,15,30,45 8,10 * * *'],
    ['50/5 0 * * *', '50,55 0 * * *'],
    ['0 0 * * 7', '0 0 * * 0'],
    ['0 0 * * SAT-SUN', '0 0 * * 0,6'],
    ['0 0 * * 5-7', '0 0 * * 0,5,6'],
  ];
  for (const [left, right] of same) t.deepEqual(parseCron(left), parseCron(right), left);
});

test('cron expression: a wrong one is refused with the field, the value and what is allowed', (t) => {
  const minutes = 'expected 0 to 59, ranges (a-b), steps (*/n) and lists (a,b)';
  t.is(refusal('60 * * * *'), `minute "60": ${minutes}`);
  t.is(refusal('5-1 * * * *'), `minute "5-1": ${minutes}`);
  t.is(refusal('*/0 * * * *'), `minute "*/0": ${minutes}`);
  t.is(refusal('1,,2 * * * *'), `minute "": ${minutes}`);
  t.regex(refusal('* * * FOO *'), /^month "FOO": expected 1 to 12 or JAN to DEC,/);
  t.regex(refusal('* * 0 * *'), /^day of month "0": expected 1 to 31,/);
  t.regex(refusal('@reboot'), /^unknown shortcut @reboot: expected @yearly, /);
  for (const wrong of ['', '* * * *', '0 0 3 * * *', 'daily'])
    t.regex(refusal(wrong), /^expected five fields/);
});

test('next time: either day field is enough if both are restricted', (t) => {
  t.deepEqual(times('0 3 13 * FRI', 'UTC', '2026-03-09', 3), [
    '2026-03-13T03:00',
    '2026-03-20T03:00',
    '2026-03-27T03:00',
  ]);
  t.deepEqual(times('0 3 1-7 * */7', 'UTC', '2026-03-02', 2), ['2026-04-05T03:00', '2026-05-03T03:00']);
});

test('next time: 29 February is due in leap years, 30 February never', (t) => {
  t.deepEqual(times('0 0 29 2 *', 'UTC', '2096-03-01', 1), ['2104-02-29T00:00']);
  t.deepEqual(times('0 0 30 2 *', 'UTC', '2026-01-01', 1), []);
  t.deepEqual(times('0 0 31 4,6,9,11 *', 'UTC', '2026-01-01', 1), []);
});

test('next time: a time that the clocks skip is due once, when they have moved', (t) => {
  // Clocks in Berlin move from 2:00 to 3:00 at 1:00 UTC.
  t.deepEqual(times('30 2 * * *', 'Europe/Berlin', '2026-03-28T12:00Z', 3), [
    '2026-03-29T01:00',
    '2026-03-30T00:30',
    '2026-03-31T00:30',
  ]);
  t.deepEqual(times('*/20 2 * * *', 'Europe/Berlin', '2026-03-29T00:00Z', 2), [
    '2026-03-29T01:00',
    '2026-03-30T00:00',
  ]);
  // On Lord Howe Island they move by half an hour, in Havana at midnight.
  t.deepEqual(times('15 2 * * *', 'Australia/Lord_Howe', '2026-10-03T12:00Z', 2), [
    '2026-10-03T15:30',
    '2026-10-04T15:15',
  ]);
  t.deepEqual(times('0 0 * * *', 'America/Havana', '2026-03-07T12:00Z', 2), [
    '2026-03-08T05:00',
    '2026-03-09T04:00',
  ]);
});

test('next time: a time that the clocks show twice is due once, the first time', (t) => {
  t.deepEqual(times('30 2 * * *', 'Europe/Berlin', '2026-10-24T12:00Z', 2), [
    '2026-10-25T00:30',
    '2026-10-26T01:30',
  ]);
  t.deepEqual(times('30 1 * * *', 'America/New_York', '2026-10-31T12:00Z', 2), [
    '2026-11-01T05:30',
    '2026-11-02T06:30',
  ]);
});

test('next time: an hourly expression follows the time that passes', (t) => {
  t.deepEqual(times('30 * * * *', 'Europe/Berlin', '2026-03-28T23:59Z', 3), [
    '2026-03-29T00:30',
    '2026-03-29T01:30',
    '2026-03-29T02:30',
  ]);
  t.deepEqual(times('30 * * * *', 'Europe/Berlin', '2026-10-24T23:59Z', 3), [
    '2026-10-25T00:30',
    '2026-10-25T01:30',
    '2026-10-25T02:30',
  ]);
});

const MINUTE_MS = 60_000;
const range = (min: number, max: number) =>
  fc
    .tuple(fc.integer({ min, max }), fc.integer({ min, max }))
    .map(([a, b]) => [Math.min(a, b), Math.max(a, b)]);

test('next time: in UTC, it is the first later minute whose hour and minute are allowed', async (t) => {
  const expression = fc.tuple(range(0, 59), range(0, 23), fc.integer({ min: 1, max: 7 }));
  const startMs = fc.integer({ min: 0, max: 4e12 });
  await fc.assert(
    fc.property(expression, startMs, ([minutes, hours, step], afterMs) => {
      const cron = parseCron(`${minutes.join('-')}/${step} ${hours.join('-')} * * *`);
      let expectedMs = Math.floor(afterMs / MINUTE_MS) * MINUTE_MS;
      let date: Date;
      do {
        expectedMs += MINUTE_MS;
        date = new Date(expectedMs);
      } while (!cron.minutes.includes(date.getUTCMinutes()) || !cron.hours.includes(date.getUTCHours()));
      t.is(nextTime(cron, 'UTC', afterMs), expectedMs);
    }),
  );
});
