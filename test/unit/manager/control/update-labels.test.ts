import test from 'ava';
import { checkServiceSpec } from '#manager/control/service-checks.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';

function refusal(labels: LabelMap, more: Partial<ServiceSpec> = {}): string {
  try {
    checkServiceSpec({
      name: 'web',
      labels,
      task: { container: { image: 'nginx' } },
      mode: { kind: 'replicated', replicas: 1 },
      ...more,
    });
    return '';
  } catch (error) {
    return `${codeOf(error)} ${messageOf(error)}`;
  }
}

test('labels for updates: valid ones are accepted and have defaults', (t) => {
  const labels = { 'shoal.update.deadline': '1m30s', 'shoal.update.canary': '15%' };
  t.is(refusal({ ...labels, 'shoal.update.canary.hold': '1h' }), '');
  t.is(settingsOf({ labels }).updateDeadlineMs, 90_000);
  t.is(settingsOf({}).updateDeadlineMs, 600_000);
  t.is(settingsOf({ labels }).canaryHoldMs, 300_000);
  t.is(settingsOf({ labels }).canaryTasks?.(10), 2);
  t.is(settingsOf({ labels: { 'shoal.update.canary': '3' } }).canaryTasks?.(10), 3);
  t.is(settingsOf({}).canaryTasks, undefined);
  t.is(settingsOf({ labels }).canaryErrorsMax, undefined);
  for (const [value, errorsMax] of [
    ['5%', 0.05],
    ['0.1%', 0.001],
    ['99%', 0.99],
  ] as const) {
    const all = { ...labels, 'shoal.update.canary.errors': value };
    t.is(refusal(all), '');
    t.is(settingsOf({ labels: all }).canaryErrorsMax, errorsMax);
  }
});

test('labels for updates: a wrong value is refused with the allowed ones', (t) => {
  for (const value of ['', '0s', '10', '-1m', '25h', 'soon'])
    t.is(
      refusal({ 'shoal.update.deadline': value }),
      `INVALID_ARGUMENT invalid label shoal.update.deadline=${value}: expected a duration from 1s to 24h, such as 10m`,
    );
  for (const value of ['', '0', '0%', '100%', '1.5', '-1', 'one'])
    t.is(
      refusal({ 'shoal.update.canary': value }),
      `INVALID_ARGUMENT invalid label shoal.update.canary=${value}: expected a number of tasks, such as 1, or a share from 1% to 99%`,
    );
  for (const value of ['', '5', '0%', '0.0%', '100%', '99.5%', '-1%', '5 %', '0.05', '1.25%'])
    t.is(
      refusal({ 'shoal.update.canary': '1', 'shoal.update.canary.errors': value }),
      `INVALID_ARGUMENT invalid label shoal.update.canary.errors=${value}: expected a share of connections from 0.1% to 99%, such as 5%`,
    );
});

test('labels for updates: unknown, misplaced and useless ones are refused', (t) => {
  t.regex(
    refusal({ 'shoal.update.dedline': '1m' }),
    /^INVALID_ARGUMENT unknown service label shoal\.update\.dedline: the nearest known name is shoal\.update\.deadline$/,
  );
  t.regex(refusal({ 'shoal.update.canary.hold': '1m' }), /needs the label shoal\.update\.canary$/);
  t.regex(refusal({ 'shoal.update.canary.errors': '1%' }), /needs the label shoal\.update\.canary$/);
  const job = { mode: { kind: 'replicated-job', maxConcurrent: 1, totalCompletions: 1 } } as const;
  t.regex(
    refusal({ 'shoal.update.deadline': '1m' }, job),
    /needs a service of mode replicated or global, and this one is replicated-job/,
  );
  const task = { container: { image: 'nginx', labels: { 'shoal.update.canary': '1' } } };
  t.regex(refusal({}, { task }), /^INVALID_ARGUMENT container label .* must be a label of the service/);
});
