import test from 'ava';
import { pruneBuildCache } from '#agent/api/images/build-prune.ts';
import { type CacheRecord, type CacheRule, chooseRemovals } from '#agent/core/build/cache/records.ts';
import type { ApiRequest } from '#proto/http/types.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

/** Returns the rule by which a request with these filters removes build cache. */
async function ruleFor(
  filters: Readonly<Record<string, readonly string[]>>,
  more: Readonly<Record<string, string>> = {},
): Promise<CacheRule> {
  const rules: CacheRule[] = [];
  const cache = {
    prune: async (rule: CacheRule) => {
      rules.push(rule);
      return [];
    },
  };
  const query = new URLSearchParams({ filters: JSON.stringify(filters), ...more });
  const images = { kept: { tryRefresh: async () => undefined } };
  await pruneBuildCache({ query } as ApiRequest, { cache, images, clock: new VirtualClock() } as never);
  return rules[0] as CacheRule;
}

test('build prune: records must fulfil all filters, and ids match by a part of them', async (t) => {
  const { matches } = await ruleFor({ type: ['regular'], id: ['b'] });
  const chosen = (id: string, kind: string) => matches?.({ id, kind } as CacheRecord);
  t.deepEqual(
    [chosen('abc', 'regular'), chosen('abc', 'source.local'), chosen('a', 'regular')],
    [true, false, false],
  );
  t.is((await ruleFor({ until: ['24h'] })).keepMs, 24 * 3_600_000);
});

test('build prune: a filter with several values is refused, also if one age has two names', async (t) => {
  for (const filters of [
    { id: ['a', 'b'] },
    { until: ['1h', '2h'] },
    { until: ['1h'], 'unused-for': ['2h'] },
  ])
    await t.throwsAsync(ruleFor(filters), { message: /^filters expect only one value/ });
});

test('build prune: the label filters of docker system prune are ignored', async (t) => {
  const { matches } = await ruleFor({ 'label!': ['keep'], id: ['b'] });
  t.true(matches?.({ id: 'abc' } as CacheRecord));
});

const HOUR_MS = 3_600_000;
const RECORD = {
  kind: 'regular',
  bytes: 10,
  usedAtMs: undefined,
  useCount: 0,
  parents: [],
  inUse: false,
  shared: false,
} as const;
const RECORDS: readonly CacheRecord[] = [
  { ...RECORD, id: 'a', description: 'first', createdAtMs: -3 * HOUR_MS },
  { ...RECORD, id: 'b', description: 'second', createdAtMs: -HOUR_MS, parents: ['a'], kind: 'source.local' },
  { ...RECORD, id: 'c', description: 'third', createdAtMs: 0, shared: true },
];

test('build prune: each parameter and filter selects its records', async (t) => {
  const removed = async (...request: Parameters<typeof ruleFor>): Promise<string> => {
    const removals = chooseRemovals(RECORDS, await ruleFor(...request), { nowMs: 0, freeBytes: 100 });
    return removals.map(({ id }) => id).join('');
  };
  const filters = [
    ...[
      ['until', '2h', 'a'],
      ['id', 'b', 'b'],
      ['parent', 'a', 'b'],
      ['type', 'regular', 'ac'],
    ],
    ...[
      ['description', 'third', 'c'],
      ['inuse', 'true', ''],
      ['shared', 'true', 'c'],
      ['private', 'true', 'ab'],
    ],
  ];
  for (const [key = '', value = '', ids = ''] of filters)
    t.is(await removed({ [key]: [value] }, { all: '1' }), ids, key);
  t.is(await removed({ type: ['regular'] }), 'a');
  for (const limit of [{ 'reserved-space': '10' }, { 'max-used-space': '10' }, { 'min-free-space': '110' }])
    t.is(await removed({}, limit), 'a');
});
