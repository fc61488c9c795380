import test from 'ava';
import { checkServiceLabels } from '#manager/control/service-labels.ts';
import { autoscalingOf } from '#manager/orchestrator/autoscale/settings.ts';
import { scheduleOf } from '#manager/orchestrator/schedules/settings.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { editDistance } from '#proto/base/text.ts';
import { checkSettings, LABEL_WARNINGS_MAX, labelWarnings } from '#proto/types/settings/check.ts';
import {
  nodeSettingsOf,
  routeSettingsOf,
  settingsOf,
  swarmSettingsOf,
  volumeSettingsOf,
} from '#proto/types/settings/read.ts';
import { SETTINGS } from '#proto/types/settings/table.ts';
import { duration } from '#proto/types/settings/value-types.ts';
import type { ServiceMode, ServiceSpec } from '#proto/types/specs.ts';
import fc from '#test/support/fast-check.ts';
import { sized } from '#test/support/suite.ts';

const READERS = {
  service: settingsOf,
  node: nodeSettingsOf,
  swarm: swarmSettingsOf,
  volume: volumeSettingsOf,
};

test('table: names are unique, defaults are valid, and required labels exist', (t) => {
  const labels = SETTINGS.map(({ label }) => label);
  t.is(new Set(SETTINGS.map(({ kind, label }) => `${kind} ${label}`)).size, labels.length);
  for (const { label, type, fallback, needs = label } of SETTINGS) {
    t.true(fallback === undefined || type.parse(fallback) !== undefined, label);
    t.true(labels.includes(needs), label);
  }
});

test('settingsOf: parses the labels of a spec once', (t) => {
  const spec = { labels: { 'shoal.depends-on': 'db:healthy', 'com.docker.stack.namespace': 'shop' } };
  t.deepEqual(settingsOf(spec).dependsOn, [
    { service: 'db', fullNames: ['shop_db', 'db'], condition: 'healthy' },
  ]);
  t.is(settingsOf({ ...spec }), settingsOf(spec));
});

test('spare-manager: booleans, durations and seconds', (t) => {
  const cases: [number | false, string[]][] = [
    [false, ['false', 'False', 'no', 'off', '0', '0s', 'soon', '-5', '-1m', 'Infinity']],
    [300_000, ['true', 'True', 'yes', 'on', '', '5m', '300']],
    [600_000, ['10m', '600']],
    [30_000, ['1', '5', '10s']],
  ];
  for (const [expected, values] of cases)
    for (const value of values)
      t.is(nodeSettingsOf({ labels: { 'shoal.spare-manager': value } }).spareAfterMs, expected, value);
});

test('warnings: an unknown label gets the nearest known name', (t) => {
  for (const [name, nearest] of Object.entries({
    'shoal.depends_on': 'shoal.depends-on',
    'shoal.schedul': 'shoal.schedule',
    'shoal.autoscaling.max': 'shoal.autoscale.max',
    'shoal.canary': 'shoal.update.canary',
    'shoal.updates.canary': 'shoal.update.canary',
    'shoal.host': 'shoal.http.host',
    'shaol.http.host': 'shoal.http.host',
    'shol.http.api.port': 'shoal.http.api.port',
    'Shoal.Schedule': 'shoal.schedule',
  }))
    t.deepEqual(labelWarnings('service', { [name]: '1' }), [
      `unknown service label ${name}: the nearest known name is ${nearest}`,
    ]);
});

test('warnings: a list item in the form of a mapping gets the right form', (t) => {
  t.regex(
    labelWarnings('service', { 'shoal.http.host: a.test': '' }).join(),
    /write "shoal.http.host=a.test"$/,
  );
});

test('warnings: a label on the wrong object names the right one', (t) => {
  t.deepEqual(labelWarnings('engine', { 'shoal.spare-manager': 'true', 'shoal.worker-image': 'warn' }), [
    'engine label shoal.spare-manager has no effect: it must be a label of the node',
    'unknown engine label shoal.worker-image: the nearest known name is shoal.worker-images, a label of the swarm',
  ]);
});

test('warnings: none for valid settings, conditions and labels of others', (t) => {
  t.deepEqual(
    labelWarnings('service', { 'shoal.depends-on': 'db', shoal: '', 'org.shoal.x': '', 'shoan.x': '' }),
    [],
  );
  t.deepEqual(labelWarnings('engine', { 'shoal.condition.DiskFull': 'the disk is full' }), []);
});

test('warnings: their number is limited', (t) => {
  const labels = Object.fromEntries(Array.from({ length: 10_000 }, (_, at) => [`shoal.x${at}`, '']));
  t.is(labelWarnings('volume', labels).length, LABEL_WARNINGS_MAX);
});

test('warnings: a name that lacks one letter leads to its setting', async (t) => {
  t.regex(labelWarnings('service', { 'shoal.name': '' }).join(), /is shoal\.names$/);
  await fc.assert(
    fc.property(fc.constantFrom(...SETTINGS), fc.nat(), ({ kind, label }, number) => {
      const at = 'shoal.'.length + (number % (label.length - 'shoal.'.length));
      const typed = label.slice(0, at) + label.slice(at + 1);
      // `httpsport` is as near to `http-port` as to `https-port`.
      fc.pre(SETTINGS.every((other) => other.label === label || editDistance(typed, other.label) > 1));
      const [warning = ''] = labelWarnings(kind, { [typed]: '' });
      t.true(warning.endsWith(`is ${label}`), warning);
    }),
  );
});

test('durations: a value is accepted exactly within its limits', async (t) => {
  const { parse } = duration('1s', '1h', '5m');
  await fc.assert(
    fc.property(fc.nat(70), fc.nat(70), (minutes, seconds) => {
      const ms = (minutes * 60 + seconds) * 1_000;
      t.is(parse(`${minutes}m${seconds}s`), ms >= 1_000 && ms <= 3_600_000 ? ms : undefined);
    }),
  );
});

const WORDS = '0 1 5 70 1e9 . - % /s s m h , : @ * db healthy node.labels.a true no UTC @daily auto v2'.split(
  ' ',
);
const texts = fc.oneof(
  { weight: 5, arbitrary: fc.string({ unit: fc.constantFrom(...WORDS, ' '), maxLength: 3 }) },
  { weight: 1, arbitrary: fc.string({ unit: 'binary' }) },
);

test('any stored value: it is read, or has a warning and reads as the default', async (t) => {
  await fc.assert(
    fc.property(texts, (text) => {
      for (const { kind, label } of SETTINGS) {
        const read = label.startsWith('shoal.http.')
          ? routeSettingsOf
          : READERS[kind as keyof typeof READERS];
        const labels = { [label]: text };
        const values = read({ labels });
        if (labelWarnings(kind, labels).length > 0)
          t.deepEqual(values, { ...read({}), invalidLabels: [label] });
        else t.deepEqual(values.invalidLabels, []);
        t.false(
          Object.values(values).some(
            (value) => typeof value === 'number' && !(value >= 0 && value < Infinity),
          ),
        );
      }
    }),
    { numRuns: 150 },
  );
});

const MODES: ServiceMode[] = [{ kind: 'replicated', replicas: 1 }, { kind: 'global-job' }];
const VALID = [
  { 'shoal.autoscale.max': '9', 'shoal.autoscale.connections': '5/s' },
  { 'shoal.schedule': '@daily' },
];

test('any labels of a service: controllers can read them, and accepted ones take effect', async (t) => {
  const changes = fc.dictionary(fc.constantFrom(...SETTINGS.map(({ label }) => label)), texts, {
    maxKeys: 2,
  });
  await fc.assert(
    fc.property(fc.constantFrom(...MODES), fc.constantFrom(...VALID), changes, (mode, valid, changed) => {
      const labels = { ...valid, ...changed };
      const spec: ServiceSpec = { name: 'web', mode, labels, task: { container: { image: 'nginx' } } };
      const effect = mode.kind === 'replicated' ? autoscalingOf(spec) : scheduleOf(spec);
      try {
        checkServiceLabels(spec);
      } catch (error) {
        t.true(error instanceof ShoalError, String(error));
        return;
      }
      t.truthy(effect);
    }),
    { numRuns: sized({ short: 200, full: 1_000 }) },
  );
});

test('one error names all invalid labels of an object', (t) => {
  const labels = { 'shoal.lifecycle': 'docker', 'shoal.health.replace-after': 'soon' };
  t.throws(() => checkSettings('service', labels), { message: /lifecycle.*docker.*; .*replace-after.*soon/ });
});
