import type { ExecutionContext } from 'ava';
import { withCluster } from '../e2e/e2e-cluster.ts';
import { waitFor } from '../wait-for.ts';
import { assertExit } from './first-deployments.ts';
import { type Application, Records } from './records.ts';
import { Stack, TEST_MS_MAX } from './stack.ts';

/** Backs the application up, writes more, restores the backup, and undoes that. */
export function meetRestores(t: ExecutionContext, application: Application): Promise<void> {
  t.timeout(TEST_MS_MAX);
  return withCluster(t, { managers: 1, workers: 1 }, async (cluster) => {
    const stack = new Stack(application, cluster);
    await stack.buildImages();
    assertExit(t, await stack.deploy(1), 0);
    const newest = await Records.install(application, stack);
    await addTo(newest);
    await stack.enableBackups();
    const saved = newest.copy();
    await addTo(newest);
    await addTo(newest);
    await restore(t, stack, { from: newest, to: saved });
    await restore(t, stack, { from: saved, to: newest }, '--undo');
  });
}

async function addTo(records: Records): Promise<void> {
  await records.verify();
  await records.add();
  await records.verify();
}

/** A client reads all the time. It may get an error, but no records other than those from before or after. */
async function restore(
  t: ExecutionContext,
  stack: Stack,
  { from, to }: Record<'from' | 'to', Records>,
  ...options: string[]
): Promise<void> {
  let hasEnded = false;
  const answer = stack.restore(...options).finally(() => (hasEnded = true));
  const seen = new Set([from.expected, to.expected]);
  const read = async (): Promise<boolean> => {
    for (const { found } of await from.read().catch(() => [])) seen.add(found);
    return hasEnded;
  };
  await Promise.all([answer, waitFor('the restore ends', read, TEST_MS_MAX)]);
  assertExit(t, await answer, 0);
  t.notRegex((await answer).err, /WARNING/);
  t.deepEqual([...seen], [from.expected, to.expected], 'what the client has read');
  for (const { place, found } of await waitFor('the application answers', () => to.read()))
    t.is(found, to.expected, `the first answer of ${place}`);
  await addTo(to);
}
