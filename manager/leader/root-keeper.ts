import type { Clock } from '#proto/base/clock.ts';
import { codeOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import { clusterAfterStep, rotationStep } from '../ca/rotation-step.ts';
import { withoutStoredFields } from '../control/unstored.ts';
import type { Store } from '../store/view.ts';

export interface RootKeeperModules {
  readonly store: Pick<Store, 'view' | 'update' | 'subscribe'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** Longest pause between two checks. A change of a node or of the cluster causes an earlier one. */
const CHECK_EVERY_MS = 60_000;
const RETRY_MS = 1_000;
/** Changes within this time are checked together: each check reads all nodes. */
const PAUSE_MS = 50;

/** Takes the steps of root rotations while this manager leads. Runs until the signal aborts. */
export async function advanceRootRotations(modules: RootKeeperModules, signal: AbortSignal): Promise<void> {
  const { store, clock, log } = modules;
  const wake = new WakeSignal();
  using stack = new DisposableStack();
  stack.defer(
    store.subscribe(({ events }) => {
      if (hasSteps(store) && events.some(({ table }) => table === 'node' || table === 'cluster')) wake.up();
    }),
  );
  while (!signal.aborted) {
    let waitMs = CHECK_EVERY_MS;
    try {
      await takeStep(modules);
    } catch (error) {
      if (signal.aborted) return;
      if (codeOf(error) !== 'OUT_OF_SEQUENCE')
        log.warn('cannot continue the root rotation, retrying', { err: error });
      waitMs = RETRY_MS;
    }
    await wake.within(waitMs, clock, signal).catch(() => undefined);
    await clock.sleep(PAUSE_MS, signal).catch(() => undefined);
  }
}

function hasSteps(store: RootKeeperModules['store']): boolean {
  const { cluster } = store.view();
  return cluster !== undefined && (cluster.rootRotation ?? cluster.rootCa.crossSigned) !== undefined;
}

async function takeStep({ store, log }: RootKeeperModules): Promise<void> {
  const { cluster, nodes } = store.view();
  if (cluster === undefined || !hasSteps(store)) return;
  const step = rotationStep(cluster, [...nodes.all()]);
  if (step === undefined) return;
  const { id, version, settingsVersion = version } = cluster;
  const next = clusterAfterStep({ ...withoutStoredFields(cluster), settingsVersion }, step);
  await store.update({
    expects: [{ table: 'cluster', id, version }],
    changes: [{ kind: 'putCluster', cluster: next }],
  });
  log.info('root rotation: took a step', { step });
}
