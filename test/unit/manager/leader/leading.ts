import { RECONCILE_OPTS } from '#manager/deployments/controllers.ts';
import { initialNetworks } from '#manager/leader/bootstrap.ts';
import { type LeaderInput, LeaderLoop, type LeaderLoopModules } from '#manager/leader/loop.ts';
import type { ReconcileOpts } from '#manager/leader/reconcile.ts';
import type { Observations } from '#manager/orchestrator/controller.ts';
import type { Change } from '#manager/store/changes.ts';
import { nullLog } from '#proto/base/log.ts';
import { nullMetrics } from '#proto/base/metrics.ts';
import { seededRandom } from '#proto/base/random.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { openTestStoreWith, type TestStore } from '#test/support/local-log.ts';
import { settlePromises } from '#test/support/virtual-clock.ts';
import { clusterRow, nodeRow } from './rows.ts';

export const WEB = 'service-web' as ServiceId;

export function web(replicas: number, image = 'web:1'): Change {
  return service('web', replicas, image);
}

export function service(name: string, replicas: number, image = `${name}:1`): Change {
  const spec: ServiceSpec = {
    name,
    task: { container: { image } },
    mode: { kind: 'replicated', replicas },
  };
  return { kind: 'putService', service: { id: `service-${name}` as ServiceId, spec } };
}

class FakeVersions implements LeaderInput {
  readonly known = new Map<NodeId, number>();
  readonly #listeners = new Set<(affected: 'stopping') => void>();

  observations(): Observations {
    return { appliedVersions: this.known };
  }

  subscribe(changed: (affected: 'stopping') => void): () => void {
    this.#listeners.add(changed);
    return () => void this.#listeners.delete(changed);
  }

  report(node: string, version: number): void {
    this.known.set(node as NodeId, version);
    for (const changed of this.#listeners) changed('stopping');
  }

  get listeners(): number {
    return this.#listeners.size;
  }
}

export interface Led {
  readonly opened: TestStore;
  readonly network: FakeVersions;
  readonly stop: () => Promise<void>;
}

/** Starts the leader loop on a new store. `beforeWrite` runs after each plan, before it is written. */
export async function lead(
  opts: Partial<ReconcileOpts> & Partial<Pick<LeaderLoopModules, 'metrics'>> = {},
  changes: readonly Change[] = [web(2)],
  beforeWrite: (opened: TestStore, leading: AbortController) => Promise<unknown> = async () => undefined,
): Promise<Led> {
  const opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: clusterRow() },
    ...initialNetworks(seededRandom(1)),
    { kind: 'putNode', node: nodeRow('a') },
    ...changes,
  ]);
  const { metrics = nullMetrics } = opts;
  const network = new FakeVersions();
  const { store, clock } = opened;
  const leading = new AbortController();
  const raced: LeaderLoopModules['store'] = {
    view: () => store.view(),
    draft: () => store.draft(),
    subscribe: (applied) => store.subscribe(applied),
    readBarrier: (signal) => store.readBarrier(signal),
    update: async (transaction) => {
      await beforeWrite(opened, leading);
      return store.update(transaction);
    },
  };
  const modules = { store: raced, inputs: [network], clock, random: seededRandom(1), log: nullLog, metrics };
  const ended = new LeaderLoop({ ...RECONCILE_OPTS, ...opts }, modules).run(leading.signal);
  await quiet();
  return {
    opened,
    network,
    stop: () => {
      leading.abort(new Error('the manager stops leading'));
      return ended;
    },
  };
}

/** Waits until all work that does not depend on a timer is done. */
export async function quiet(): Promise<void> {
  for (let turns = 0; turns < 20; turns++) await settlePromises();
}

export const tasks = ({ opened }: Led) => opened.store.view().tasks.byService(WEB);
