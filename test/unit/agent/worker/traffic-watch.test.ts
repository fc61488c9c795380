import test from 'ava';
import type { TrafficResult } from '#agent/exec/executor.ts';
import { watchTraffic } from '#agent/worker/traffic-watch.ts';
import { settingsOf } from '#proto/types/settings/read.ts';

test('traffic check: an answer decides at once, silence the third time, and a pause never', async (t) => {
  const kinds = [
    'fails',
    'passes',
    'silent',
    'silent',
    'passes',
    'silent',
    undefined,
    'silent',
    'silent',
  ] as const;
  const [ended, results] = [new AbortController(), [] as (string | undefined)[]];
  let at = 0;
  const check = async (): Promise<TrafficResult | undefined> => {
    if (at === kinds.length) ended.abort();
    const kind = kinds[at++];
    return kind && { kind, reason: `check ${at}` };
  };
  await watchTraffic({ everyMs: 1, check }, { sleep: async () => undefined }, ended.signal, (failure) =>
    results.push(failure),
  );
  t.deepEqual(results, ['check 1', undefined, undefined, 'check 9']);
});

test('traffic check: a mistyped address is not taken for a command', (t) => {
  const checkOf = (text: string) => settingsOf({ labels: { 'shoal.traffic.check': text } }).trafficCheck;
  t.deepEqual([':8008/primary?lag=1', ':80', 'test -e /up'].map(checkOf), [
    { port: 8008, path: '/primary?lag=1' },
    { port: 80, path: '/' },
    { command: 'test -e /up' },
  ]);
  for (const text of [':0/', ':70000/', ':80/a b', ':/primary', 'http://localhost/primary', ' '])
    t.is(checkOf(text), undefined, text);
});
