import { buffer } from 'node:stream/consumers';
import test from 'ava';
import { clusterInfoFor } from '#manager/dispatcher/cluster-info.ts';
import { withoutKeys } from '#manager/projects/redaction.ts';
import { withoutStoredFields } from '#manager/store/unstored.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { ApiLab, SELF } from '../../api/lab.ts';

const PATH = '/shoal/export';
const Url = 'https://otlp.example.com:4318';

test('export: nodes get the headers, no reply has them, and an update of the swarm keeps them', async (t) => {
  await using lab = await ApiLab.open();
  t.is((await lab.get(PATH)).status, 404);
  const version = lab.view.cluster?.version;
  await lab.call('POST', PATH, { Url: `${Url}/`, Headers: { Authorization: 'hidden' } });
  t.is((await lab.call('POST', `/swarm/update?version=${version}`, {})).status, 200);
  t.like(clusterInfoFor(lab.view, SELF).export, {
    url: Url,
    headers: { entries: { Authorization: 'hidden' } },
  });
  const shown = (await lab.get(PATH)).body;
  t.deepEqual(shown, {
    Url,
    Signals: ['logs', 'metrics'],
    HeaderNames: ['Authorization'],
    HasAuthority: false,
    Failures: [],
  });
  t.notRegex(
    JSON.stringify([(await lab.get('/swarm')).body, withoutKeys(lab.view.cluster as Cluster)]),
    /hidden/,
  );
  t.true((await buffer(lab.opened.machine.snapshot())).includes('hidden'));
  await lab.call('DELETE', PATH);
  t.is(clusterInfoFor(lab.view, SELF).export, null);
});

test('export: logs keep their beginning while they stay on', async (t) => {
  await using lab = await ApiLab.open();
  const settings = { url: 'http://wrong', headers: {}, sendsMetrics: true, logsSinceMs: 5 };
  const cluster = { ...withoutStoredFields(lab.view.cluster as Cluster), export: settings };
  await lab.write({ kind: 'putCluster', cluster });
  const sinceAfter = async (...Signals: string[]): Promise<number | undefined> => {
    await lab.call('POST', PATH, { Url, Signals });
    return lab.view.cluster?.export?.logsSinceMs;
  };
  t.deepEqual([await sinceAfter('logs'), await sinceAfter('metrics')], [5, undefined]);
  t.true(((await sinceAfter('logs')) ?? 0) > 5);
});

test('export: invalid settings are refused without repeating a secret', async (t) => {
  await using lab = await ApiLab.open();
  const cases: [object, RegExp][] = [
    [{ Url: 'collector:4317' }, /expected a URL/],
    [{ Url: 'https://ann:hidden@example.com' }, /put secrets in a header/],
    [{ Url: `${Url}/v1/logs` }, /leave out \/v1\/logs/],
    [{ Signals: ['traces'] }, /expected logs, metrics or both/],
    [{ Headers: { 'Bearer hidden': 'a' } }, /invalid name of a header/],
    [{ Headers: { Key: 'hidden\r\nOther: 1' } }, /in one line/],
    [{ Headers: { 'Content-Length': '1' } }, /nodes set it/],
    [{ Headers: { Key: 'hidden'.repeat(10_000) } }, /32768 bytes/],
    [{ Authority: 'hidden' }, /in PEM/],
  ];
  for (const [change, expected] of cases) {
    const { status, body } = await lab.call('POST', PATH, { Url, ...change });
    t.is(status, 400);
    t.regex(JSON.stringify(body), expected);
    t.notRegex(JSON.stringify(body), /hidden/);
  }
  t.is(lab.view.cluster?.export, undefined);
});
