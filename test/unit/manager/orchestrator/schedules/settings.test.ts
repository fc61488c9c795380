import test from 'ava';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import { scheduleOf } from '#manager/orchestrator/schedules/settings.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import type { LabelMap, ServiceMode } from '#proto/types/specs.ts';

const DAILY = { 'shoal.schedule': '0 3 * * *' };

function refusal(labels: LabelMap, mode: ServiceMode = { kind: 'global-job' }): string {
  try {
    checkServiceLabels({ name: 'job', labels, mode, task: { container: { image: 'job' } } });
    return '';
  } catch (error) {
    return `${codeOf(error)} ${messageOf(error)}`;
  }
}

test('labels of schedules: allowed values', (t) => {
  t.is(refusal(DAILY), '');
  t.is(
    refusal({
      ...DAILY,
      'shoal.schedule.time-zone': 'Europe/Berlin',
      'shoal.schedule.concurrency': 'replace',
      'shoal.schedule.deadline': '1h30m',
      'shoal.schedule.suspend': 'true',
    }),
    '',
  );
});

test('labels of schedules: a wrong one is refused with its value and what is allowed', (t) => {
  const refused = (name: string, value: string): string => refusal({ ...DAILY, [name]: value });
  t.is(
    refused('shoal.schedule', '0 24 * * *'),
    'INVALID_ARGUMENT invalid label shoal.schedule=0 24 * * *: hour "24": expected 0 to 23, ranges (a-b), steps (*/n) and lists (a,b)',
  );
  t.is(
    refused('shoal.schedule', '0 0 30 2 *'),
    'INVALID_ARGUMENT invalid label shoal.schedule=0 0 30 2 *: no date matches it',
  );
  t.is(
    refused('shoal.schedule.time-zone', 'Berlin'),
    'INVALID_ARGUMENT invalid label shoal.schedule.time-zone=Berlin: expected the name of a time zone, such as Europe/Berlin or UTC',
  );
  t.regex(refused('shoal.schedule.concurrency', 'allow'), /^NOT_IMPLEMENTED .*: use forbid or replace/);
  t.regex(refused('shoal.schedule.concurrency', 'no'), /^INVALID_ARGUMENT .*: expected forbid or replace$/);
  for (const value of ['0s', '1000h', 'soon', '-1h'])
    t.regex(refused('shoal.schedule.deadline', value), /: expected a duration from 1s to 720h/);
  t.regex(refused('shoal.schedule.suspend', 'maybe'), /: expected true or false$/);
  t.regex(
    refused('shoal.schedule.timezone', 'UTC'),
    /^INVALID_ARGUMENT unknown service label shoal.schedule.timezone: the nearest known name is shoal.schedule.time-zone$/,
  );
});

test('labels of schedules: refused where they would have no effect', (t) => {
  t.is(
    refusal(DAILY, { kind: 'replicated', replicas: 1 }),
    'INVALID_ARGUMENT label shoal.schedule=0 3 * * *: needs a service of mode replicated-job or global-job, and this one is replicated',
  );
  t.regex(refusal({ 'shoal.schedule.suspend': 'true' }), /: needs the label shoal.schedule$/);
});

test('labels of schedules: a job with a stored invalid value has no schedule', (t) => {
  const mode = { kind: 'global-job' } as const;
  t.is(scheduleOf({ mode, labels: DAILY })?.timeZone, 'UTC');
  for (const name of ['', '.time-zone', '.concurrency', '.deadline', '.suspend'])
    t.is(scheduleOf({ mode, labels: { ...DAILY, [`shoal.schedule${name}`]: 'wrong' } }), undefined);
});
