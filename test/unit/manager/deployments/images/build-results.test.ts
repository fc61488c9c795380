import test from 'ava';
import { BuildResults } from '#manager/deployments/images/build-results.ts';
import { seededRandom } from '#proto/base/random.ts';
import { fullName } from '#proto/image/reference.ts';
import type { CallInfo } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { callerOf } from '#test/support/routes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const digest = `sha256:${'a'.repeat(64)}`;
const OWN = 'shoal.internal/shop/web:1';

function callOf(nodeId: string): CallInfo {
  return { signal: new AbortController().signal, peer: { nodeId, role: 'worker' } } as CallInfo;
}

test('build results: a worker sets only the tags of a caller who is building on it', async (t) => {
  const [tags, records, clock, ended] = [
    [] as string[],
    [] as string[],
    new VirtualClock(),
    new AbortController(),
  ];
  const results = new BuildResults({
    images: { storeBuilt: async (names) => void tags.push(...names.map(fullName)) },
    clock,
    random: seededRandom(1),
  });
  const caller = callerOf('ann', { shop: 'deployer', blog: 'viewer' });
  const recordCall = (names: string, status: number): void => void records.push(`${names} ${status}`);
  const buildId = results.expect({ id: 'w1' as NodeId }, { caller, signal: ended.signal, recordCall });
  const store = async (worker: string, ...names: string[]): Promise<unknown> =>
    await results.service.store({ buildId, names, digest }, callOf(worker));
  const record = async (): Promise<unknown> =>
    await results.service.record({ buildId, names: OWN, status: 499 }, callOf('w1'));

  for (const name of ['nginx:1', 'shoal.internal/tools:1', 'shoal.internal/blog/web:1', `${OWN}@${digest}`])
    await t.throwsAsync(store('w1', OWN, name), { code: 'FORBIDDEN' });
  await t.throwsAsync(store('w2', OWN), { code: 'NOT_FOUND' });
  await store('w1', OWN);
  ended.abort();
  await t.throwsAsync(store('w1', OWN), { code: 'NOT_FOUND' });
  t.deepEqual(tags, [OWN]);

  await record();
  await clock.advance(10_000);
  await t.throwsAsync(record(), { code: 'NOT_FOUND' });
  t.deepEqual(records, [`${OWN} 499`]);
});
