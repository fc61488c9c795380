/*
 * One cluster of m1 and w1 for all tests of a process; `npm test` gives one process to the files of a folder that use it.
 * Starting and removing a cluster takes as much processor time as a short test.
 */
import test, { type ExecutionContext } from 'ava';
import { type E2eCluster, OpenCluster } from './e2e-cluster.ts';
import { readSettings, resetCluster, type Settings } from './reset-cluster.ts';

type Scenario = (cluster: E2eCluster) => Promise<void>;

let shared: { readonly open: OpenCluster; readonly settings: Settings } | undefined;

test.after.always((t) => close(t));

/**
 * Runs a scenario on the cluster, which has no objects except the image `web:1` and old logs. The scenario may kill daemons,
 * but must not change the members or the nodes' networks. After a failure, the next test gets a new cluster.
 */
export async function withSharedCluster(t: ExecutionContext, scenario: Scenario): Promise<void> {
  const { open, settings } = await sharedCluster();
  try {
    await open.run(t, async (cluster) => {
      await scenario(cluster);
      await resetCluster(cluster, settings);
    });
  } catch (error) {
    shared = undefined;
    await open.remove();
    throw error;
  }
}

/** Like withSharedCluster(), but all tasks run on m1. */
export function withSharedNode(t: ExecutionContext, scenario: Scenario): Promise<void> {
  return withSharedCluster(t, async (cluster) => {
    await cluster.docker('m1', 'node', 'update', '--availability', 'pause', 'w1');
    await scenario(cluster);
  });
}

async function sharedCluster(): Promise<NonNullable<typeof shared>> {
  if (shared !== undefined) return shared;
  const open = await OpenCluster.start({ managers: 1, workers: 1 });
  shared = { open, settings: await readSettings(open.local) };
  return shared;
}

async function close(t: ExecutionContext): Promise<void> {
  if (shared !== undefined) t.deepEqual(await shared.open.remove(), [], 'nothing of the cluster is left');
}
