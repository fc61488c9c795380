import test from 'ava';
import { planStack } from '#manager/deployments/plan/controller.ts';
import { deploymentResultRecorder } from '#manager/deployments/results-metric.ts';
import { commit } from '#manager/leader/commit.ts';
import type { Change } from '#manager/store/changes.ts';
import type { TablesView } from '#manager/store/store-copy.ts';
import { TablesCopy } from '#manager/store/store-copy.ts';
import type { StoreCopy } from '#manager/store/view.ts';
import { nullLog } from '#proto/base/log.ts';
import { type Labels, nullMetrics } from '#proto/base/metrics.ts';
import type { DeploymentId } from '#proto/types/deployment.ts';
import { deployed, type SimulatedStack, spec } from './simulated-stack.ts';

function storeOf({ view, nowMs }: SimulatedStack): StoreCopy {
  return new TablesCopy((view as TablesView).copy(), view.version, nowMs);
}

/** Commits the next transition of the stack's deployment. A user's write is applied after the transition was planned, and before it. */
function commitTransition(store: StoreCopy, ofUser: readonly Change[] = []): Promise<void> {
  const view = store.view();
  const { changes } = planStack(view, 'shop', { nowMs: store.nowMs });
  const update: StoreCopy['update'] = (planned) => {
    if (ofUser.length > 0) store.write(ofUser);
    return store.update(planned);
  };
  return commit(
    { view: () => store.view(), update },
    { changes, services: view.services, volumes: [] },
    new AbortController().signal,
  );
}

const RACES: Readonly<Record<string, (sim: SimulatedStack) => Change>> = {
  'an abort': (sim) => ({
    kind: 'setDeploymentStatus',
    deploymentId: sim.deployment().id,
    status: { ...sim.status(), abortRequested: true },
  }),
  'an update of its service': (sim) => ({
    kind: 'putService',
    service: { id: sim.idOf('web'), spec: spec('web:9') },
  }),
  'the next deployment': (sim) => ({
    kind: 'putDeployment',
    deployment: { ...sim.deployment(), id: 'next' as DeploymentId, number: 3 },
  }),
};

for (const [what, changeOf] of Object.entries(RACES))
  test(`a transition that was planned before ${what} changes nothing`, async (t) => {
    const sim = deployed(spec('web:1'));
    sim.submit([spec('web:2'), spec('new:1')]);
    const store = storeOf(sim);
    await t.throwsAsync(commitTransition(store, [changeOf(sim)]), { code: 'OUT_OF_SEQUENCE' });
    t.is(store.view().services.byName('shop_new'), undefined);
  });

test('a transition with more changes than an entry usually has is one transaction', async (t) => {
  const sim = deployed(spec('web:1'));
  sim.submit(Array.from({ length: 900 }, (_, index) => spec(`s${index}:1`)));
  const store = storeOf(sim);
  await commitTransition(store);
  t.deepEqual([store.view().version, store.view().services.size], [sim.view.version + 1, 901]);
});

test('each deployment that ends is counted once, by its result', async (t) => {
  const sim = deployed(spec('web:1'));
  sim.submit([spec('web:2')]);
  sim.abort();
  const store = storeOf(sim);
  const counted: (Labels | undefined)[] = [];
  const counter = () => ({ inc: (_by?: number, labels?: Labels) => void counted.push(labels) });
  store.subscribe(deploymentResultRecorder(nullLog, { ...nullMetrics, counter }));
  await commitTransition(store);
  await commitTransition(store);
  t.deepEqual(counted, [{ result: 'aborted' }]);
});
