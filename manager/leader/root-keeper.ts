import { clusterAfterTransition, rotationTransition } from '../ca/rotation-transition.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreEvent } from '../store/view.ts';
import { type DutyModules, runDuty } from './duty.ts';

/** Changes within this time are checked together: each check reads all nodes. */
const PAUSE_MS = 50;

/** Takes the transitions of root rotations while this manager leads. Runs until the signal aborts. */
export function advanceRootRotations(modules: DutyModules, signal: AbortSignal): Promise<void> {
  const concerns = ({ table }: StoreEvent): boolean =>
    (table === 'node' || table === 'cluster') && hasTransitions(modules.store);
  return runDuty(
    { name: 'root-rotation', concerns, pauseMs: PAUSE_MS, iterate: () => runIteration(modules) },
    modules,
    signal,
  );
}

function hasTransitions(store: DutyModules['store']): boolean {
  const { cluster } = store.view();
  return cluster !== undefined && (cluster.rootRotation ?? cluster.rootCa.crossSigned) !== undefined;
}

async function runIteration({ store, log }: DutyModules): Promise<void> {
  const { cluster, nodes } = store.view();
  if (cluster === undefined || !hasTransitions(store)) return;
  const transition = rotationTransition(cluster, [...nodes.all()]);
  if (transition === undefined) return;
  const { id, version, settingsVersion = version } = cluster;
  const next = clusterAfterTransition({ ...withoutStoredFields(cluster), settingsVersion }, transition);
  await store.update({
    expects: [{ table: 'cluster', id, version }],
    changes: [{ kind: 'putCluster', cluster: next }],
  });
  log.info('root rotation: took a step', { step: transition });
}
