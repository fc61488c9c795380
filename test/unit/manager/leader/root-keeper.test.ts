import test from 'ava';
import { advanceRootRotations } from '#manager/leader/root-keeper.ts';
import type { Change } from '#manager/store/changes.ts';
import { nullLog } from '#proto/base/log.ts';
import type { Cluster } from '#proto/types/objects.ts';
import { repeatUntil } from '#test/support/wait-for.ts';
import { openTestStoreWith, type TestStore } from '../../../support/local-log.ts';
import { settlePromises } from '../../../support/virtual-clock.ts';
import { clusterRow, nodeRow } from './rows.ts';

const next = { certificate: 'next', digest: 'next', crossSigned: 'next by old' };
const cluster = {
  ...clusterRow(),
  rootCa: { certificate: 'old', digest: 'old' },
  rootRotation: { next, joinSecrets: { worker: 'w2', manager: 'm2' } },
};

/** The node `n1` reports this certificate. */
function reported(issuer: string, ...trusted: string[]): Change {
  const { description, ...node } = nodeRow('n1');
  const tls = { issuer, trusted, key: 'k' };
  return { kind: 'putNode', node: { ...node, ...(description && { description: { ...description, tls } }) } };
}

/** Leads until the store's cluster is as expected. */
async function lead({ store, clock }: TestStore, until: (row: Cluster) => boolean): Promise<void> {
  const term = new AbortController();
  const done = advanceRootRotations({ store, clock, log: nullLog }, term.signal);
  await repeatUntil(
    () => until(store.view().cluster as Cluster),
    () => clock.advance(100).then(settlePromises),
  );
  term.abort(new Error('another manager leads'));
  await done;
}

test('a root rotation continues with each new leader from the state in the store', async (t) => {
  await using opened = await openTestStoreWith([
    { kind: 'putCluster', cluster },
    reported('old', 'old', 'next'),
  ]);
  const { store } = opened;
  const { version } = store.view().cluster as Cluster;
  await lead(opened, ({ rootRotation }) => rootRotation?.issuing === true);
  t.is(store.view().cluster?.settingsVersion, version, 'a user may still update what they have read');
  await store.update({ changes: [reported('next', 'old', 'next')] });
  await lead(opened, ({ rootRotation }) => rootRotation === undefined);
  t.like(store.view().cluster, { rootCa: next, joinSecrets: { worker: 'w2', manager: 'm2' } });
  await store.update({ changes: [reported('next', 'next')] });
  await lead(opened, ({ rootCa }) => rootCa.crossSigned === undefined);
  t.deepEqual(store.view().cluster?.rootCa, { certificate: 'next', digest: 'next' });
});
