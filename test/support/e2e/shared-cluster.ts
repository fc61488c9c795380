/*
 * Clusters that the tests of a process use in turn: starting and removing one takes as much processor time as a short test.
 * `npm test` runs the files that use the same cluster in one process (test/run/jobs.ts).
 *
 * A scenario finds no objects except the image `web:1`, and the logs and deployments of other tests' stacks. It may kill daemons and change roles, but must not remove
 * nodes or leave their networks changed. After a failure, the next test gets a new cluster.
 */
import test, { type ExecutionContext } from 'ava';
import { type E2eCluster, type E2eOpts, OpenCluster } from './e2e-cluster.ts';
import { readSettings, resetCluster, type Settings } from './reset-cluster.ts';

type Scenario = (cluster: E2eCluster) => Promise<void>;

class SharedCluster {
  readonly #opts: E2eOpts;
  #current: { readonly open: OpenCluster; readonly settings: Settings } | undefined;

  constructor(opts: E2eOpts) {
    this.#opts = opts;
    test.after.always(async (t) => t.deepEqual(await this.#remove(), [], 'nothing of the cluster is left'));
  }

  async run(t: ExecutionContext, scenario: Scenario): Promise<void> {
    this.#current ??= await this.#start();
    const { open, settings } = this.#current;
    try {
      await open.run(t, async (cluster) => {
        await scenario(cluster);
        await resetCluster(cluster, settings);
      });
    } catch (error) {
      await this.#remove();
      throw error;
    }
  }

  async #start(): Promise<{ open: OpenCluster; settings: Settings }> {
    const open = await OpenCluster.start(this.#opts);
    return { open, settings: await readSettings(open.local) };
  }

  async #remove(): Promise<string[]> {
    const open = this.#current?.open;
    this.#current = undefined;
    return (await open?.remove()) ?? [];
  }
}

const pair = new SharedCluster({ managers: 1, workers: 1 });
const managers = new SharedCluster({ managers: 3, workers: 1 });

/** Runs a scenario on m1 and w1. The test must be serial. */
export function withSharedPair(t: ExecutionContext, scenario: Scenario): Promise<void> {
  return pair.run(t, scenario);
}

/** Like withSharedPair(), but all tasks run on m1. */
export function withSharedNode(t: ExecutionContext, scenario: Scenario): Promise<void> {
  return pair.run(t, async (cluster) => {
    await cluster.docker('m1', 'node', 'update', '--availability', 'pause', 'w1');
    await scenario(cluster);
  });
}

/** Runs a scenario on m1, m2, m3 and w1. Any of the managers may lead. The test must be serial. */
export function withSharedManagers(t: ExecutionContext, scenario: Scenario): Promise<void> {
  return managers.run(t, scenario);
}
