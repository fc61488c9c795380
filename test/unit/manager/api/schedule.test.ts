import test from 'ava';
import { headline, rowOf } from '#deploy/cli/service/schedule.ts';
import type { ScheduleView } from '#proto/api/services.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import { placeTask } from '#test/support/store-changes.ts';
import { ApiLab, SELF, web } from './lab.ts';

const BACKUP = web({
  Name: 'backup',
  Mode: { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
  Labels: { 'shoal.schedule': '0 3 * * *', 'shoal.schedule.time-zone': 'Europe/Berlin' },
});

test('schedule of a job: its next time and last runs, in its time zone', async (t) => {
  await using lab = await ApiLab.open();
  const serviceId = (await lab.create(BACKUP)) as ServiceId;
  const startedAtMs = Date.UTC(2026, 0, 1, 2);
  const times = { dueMs: startedAtMs, startedAtMs, endedAtMs: startedAtMs + 3_723_000 };
  const runs = [{ specVersion: 0, ...times, result: 'failed', error: 'exit 1' }] as const;
  const rule = '0 3 * * * Europe/Berlin';
  const sinceMs = Date.UTC(2100, 0, 1);
  await lab.write({ kind: 'setJobSchedule', serviceId, schedule: { rule, sinceMs, forceUpdate: 0, runs } });
  const view = (await lab.get('/shoal/services/backup/schedule')).body as ScheduleView;
  t.is(headline(view), 'backup runs at 0 3 * * * (Europe/Berlin), next at 2100-01-01 03:00:00');
  const [run] = view.Runs;
  t.deepEqual(run && rowOf(run, view.TimeZone, 0), [
    '2026-01-01 03:00:00',
    '2026-01-01 03:00:00',
    '1h02m03s',
    'failed',
    'exit 1',
  ]);
});

test('schedule of a service without one: refused with the label that sets it', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(web({}));
  const { status, body } = await lab.get('/shoal/services/web/schedule');
  t.is(status, 400);
  t.regex((body as { message: string }).message, /^service web has no schedule: jobs get one from the label/);
});

test('scheduled job: has no last execution before its first run', async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(BACKUP);
  const { JobStatus } = (await lab.get('/services/backup')).body as { JobStatus: Record<string, unknown> };
  t.deepEqual(Object.keys(JobStatus), ['JobIteration']);
});

test("scheduled job: has the update status that ends the wait of docker's client", async (t) => {
  await using lab = await ApiLab.open();
  await lab.create(BACKUP);
  t.like((await lab.get('/services/backup')).body, { UpdateStatus: { State: 'completed' } });
});

test('scheduled job: after a run was forced, the client of the run in progress still finds its tasks', async (t) => {
  await using lab = await ApiLab.open();
  const serviceId = (await lab.create(BACKUP)) as ServiceId;
  const inspect = async () =>
    (await lab.get('/services/backup')).body as {
      Version: { Index: number };
      JobStatus: { JobIteration: unknown };
    };
  const awaited = (await inspect()).JobStatus.JobIteration;
  const runs = [{ specVersion: 0, dueMs: 0, startedAtMs: 0 }];
  await lab.write({
    kind: 'setJobSchedule',
    serviceId,
    schedule: { rule: '', sinceMs: 0, forceUpdate: 0, runs },
  });
  await placeTask(lab.opened, { service: serviceId, slot: 1, node: SELF });
  const forced = { ...BACKUP, TaskTemplate: { ContainerSpec: { Image: 'nginx:1' }, ForceUpdate: 1 } };
  await lab.call('POST', `/services/backup/update?version=${(await inspect()).Version.Index}`, forced);
  t.notDeepEqual((await inspect()).JobStatus.JobIteration, awaited);
  const { body } = await lab.get(`/tasks?filters=${encodeURIComponent('{"_up-to-date":["true"]}')}`);
  t.like(body, [{ JobIteration: awaited }]);
});
