import { buffer } from 'node:stream/consumers';
import test from 'ava';
import { formatLine, formatLineAsJson } from '#deploy/machine/state/raft-lines.ts';
import { encodeTransaction, entryOfTransactions } from '#manager/store/log-entry.ts';
import type { AddedReceiverView } from '#proto/api/alerts.ts';
import type { AlertReceiver } from '#proto/types/alert.ts';
import { withConditions } from '#proto/types/conditions.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { callerOf } from '#test/support/routes.ts';
import { nodeRow } from '../../leader/rows.ts';
import { AlertLab, failure } from './lab.ts';

const RECEIVERS = '/shoal/alert-receivers';

test('receivers: the format is guessed from the address, and only json has a secret', async (t) => {
  await using lab = await AlertLab.open();
  lab.answer = () => failure();
  const formats = {
    'https://hooks.slack.com/services/T/B/x': 'slack',
    'https://ntfy.example.com/topic': 'ntfy',
    'https://hc-ping.com/x': 'heartbeat',
    'http://kuma.example.com/api/push/x?status=up': 'heartbeat',
    'https://hooks.slack.com.example.com/x': 'json',
  };
  for (const [index, [URL, format]] of Object.entries(formats).entries()) {
    const { Format, Secret = '' } = (await lab.add(`r${index}`, { URL })) as AddedReceiverView;
    t.deepEqual([Format, /^whsec_[\w+/]{43}=$/.test(Secret)], [format, format === 'json']);
  }
});

test('receivers and silences: bad input is refused without repeating an address', async (t) => {
  await using lab = await AlertLab.open();
  await lab.add('ops');
  const good = { Name: 'new', URL: 'https://example.com/hidden' };
  const refusals: [string, object, RegExp][] = [
    [RECEIVERS, { Name: good.URL, URL: 'new' }, /invalid name/],
    [RECEIVERS, { ...good, Name: 'ops' }, /already exists/],
    [RECEIVERS, { ...good, URL: 'ftp://example.com/hidden' }, /invalid address/],
    [RECEIVERS, { ...good, URL: good.URL.repeat(100) }, /invalid address/],
    [RECEIVERS, { ...good, Format: good.URL }, /unknown format/],
    [RECEIVERS, { ...good, Projects: ['none'] }, /project none not found/],
    [RECEIVERS, { ...good, IntervalSeconds: 0 }, /invalid interval/],
    [RECEIVERS, { ...good, IntervalSeconds: 60, Format: 'slack' }, /only a heartbeat/],
    [RECEIVERS, { ...good, Format: 'heartbeat', Level: 'error' }, /neither projects nor a level/],
    [`${RECEIVERS}/none/test`, {}, /receiver none not found/],
    ['/shoal/alert-silences', {}, /invalid length/],
    ['/shoal/alert-silences', { Seconds: 365 * 86_400 }, /invalid length/],
    ['/shoal/alert-silences', { Seconds: 1, Kind: 'fire' }, /unknown kind/],
    ['/shoal/alert-silences', { Seconds: 1, Project: 'none' }, /not found/],
  ];
  const { version } = lab.api.view;
  for (const [path, body, expected] of refusals) {
    const text = JSON.stringify((await lab.api.call('POST', path, body)).body);
    t.regex(text, expected);
    t.notRegex(text, /hidden/);
  }
  t.is(lab.api.view.version, version);
});

test('receivers: no list or dump has the address or the key', async (t) => {
  await using lab = await AlertLab.open();
  await lab.add('ops');
  const { machine } = lab.api.opened;
  const alertReceiver = lab.api.view.alertReceivers.get('ops') as AlertReceiver;
  const changes = [{ kind: 'putAlertReceiver', alertReceiver } as const];
  const data = entryOfTransactions([
    encodeTransaction({ proposer: 1, serial: 1, atMs: 1, expects: [], changes }),
  ]);
  const line = { kind: 'entry', index: 1, term: 1, data } as const;
  const found = (text: string | Buffer): boolean[] =>
    ['ops', 'hidden-path', alertReceiver.secret?.signingKey ?? ''].map((part) => text.includes(part));
  t.deepEqual(found(await buffer(machine.snapshot())), [true, true, true]);
  for (const text of [
    JSON.stringify((await lab.api.get(RECEIVERS)).body),
    formatLine(line),
    formatLineAsJson(line),
  ])
    t.deepEqual(found(text), [true, false, false]);
});

test('receivers: a test reports the failure or ends it, and users do not see its alert', async (t) => {
  await using lab = await AlertLab.open();
  lab.answer = () => failure();
  await lab.add('monitor', { IntervalSeconds: 3_600 });
  await lab.pass(180);
  t.like((await lab.api.get(RECEIVERS)).body, [{ Error: 'it answered 500' }]);
  t.deepEqual(await lab.api.call('POST', `${RECEIVERS}/monitor/test`), {
    status: 400,
    body: { message: 'receiver monitor did not get the test: it answered 500' },
  });
  lab.answer = () => Promise.resolve(undefined);
  t.like(await lab.api.call('POST', `${RECEIVERS}/monitor/test`), { status: 204 });
  t.is(lab.api.view.alertReceivers.get('monitor')?.failure, undefined);
  t.like(await lab.alerts(), [{ Kind: 'receiver-failing' }]);
  lab.api.caller = callerOf('ann', { default: 'viewer' });
  t.deepEqual(await lab.alerts(), []);
});

test('alerts: only administrators see the message of a condition, which can name any project', async (t) => {
  await using lab = await AlertLab.open();
  await lab.add('ops');
  const conditions = [{ kind: 'RouteRejected', message: 'service hidden_web' }];
  const description = withConditions(nodeRow('w1').description as NodeDescription, conditions);
  await lab.api.write({ kind: 'putNode', node: { ...nodeRow('w1'), description } });
  await lab.pass(60);
  t.like(await lab.alerts(), [{ Cause: 'service hidden_web' }]);
  lab.api.caller = callerOf('ann', { default: 'viewer' });
  t.like(await lab.alerts(), [{ Cause: 'only administrators see the details' }]);
});
