import test from 'ava';
import { exceedsErrorShare } from '#manager/orchestrator/updates/canary-errors.ts';
import type { ServiceId } from '#proto/types/ids.ts';
import type { ConnectionCounts } from '#proto/types/load.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { SimulatedCluster } from '../../leader/simulated-cluster.ts';

const MINUTE_MS = 60_000;
const HEALTHY = { accepted: 1_000, refused: 0, reset: 0 };

/**
 * Begins an update of `web` with one canary of 4 tasks. `measured` returns the connections of tasks by their image and the time
 * since the update began.
 */
function updating(
  measured: (image: string, sinceMs: number) => ConnectionCounts | undefined,
  labels: LabelMap = {},
) {
  const sim = new SimulatedCluster();
  for (const name of ['a', 'b']) sim.node(name);
  const canary = { 'shoal.update.canary': '1', 'shoal.update.canary.errors': '5%' };
  const mode = { kind: 'replicated', replicas: 4 } as const;
  const web = sim.service('web', { mode, labels: { ...canary, ...labels } });
  sim.settle();
  const startedAtMs = sim.nowMs;
  const loads = {
    isComplete: true,
    of(task: Parameters<typeof sim.imageOf>[0]) {
      const connections = measured(sim.imageOf(task), sim.nowMs - startedAtMs);
      return { taskId: task.id, nanoCpus: 0, memoryBytes: 0, ...(connections && { connections }) };
    },
  };
  sim.loads = loads;
  sim.image(web, 'web:2');
  return { sim, web, loads, message: () => sim.get(web).update?.message ?? '' };
}

function updated(sim: SimulatedCluster, web: ServiceId): number {
  return sim.running(web).filter((task) => sim.imageOf(task) === 'web:2').length;
}

test('exceedsErrorShare: few failures, or a share that chance explains, do not decide', (t) => {
  const above = (accepted: number, refused: number, reset: number, allowed = 0.05): boolean =>
    exceedsErrorShare({ accepted, refused, reset }, allowed);
  t.false(above(0, 0, 0));
  t.false(above(3, 0, 1), 'one reset among three');
  t.false(above(0, 4, 0));
  t.true(above(0, 5, 0));
  t.true(above(20, 0, 5));
  t.false(above(90, 6, 0), 'a few more than allowed');
  t.true(above(900, 100, 0));
  t.false(above(960, 0, 40));
  t.false(above(10, 40, 0, 0.75));
});

test('canary errors: a canary that refuses connections rolls the update back at its next measurement', (t) => {
  const failing = { accepted: 30, refused: 8, reset: 2 };
  const { sim, web, message } = updating((image, sinceMs) =>
    image === 'web:2' && sinceMs > MINUTE_MS ? failing : HEALTHY,
  );
  sim.advance(MINUTE_MS);
  t.is(updated(sim, web), 1);
  t.regex(message(), /^update in progress: 1 of 4 tasks are canaries; /);
  sim.advance(30_000);
  t.is(updated(sim, web), 0);
  t.regex(
    message(),
    /^rollback completed: update rolled back because task web\.\d refused or reset 26% of 38 connections: the limit is 5%$/,
  );
});

test('canary errors: if other tasks are above the limit, or there are none, only a canary that refuses nearly all counts', (t) => {
  const seemsToRefuse = { accepted: 1_000, refused: 400, reset: 9 };
  const refusesAll = { accepted: 2, refused: 90, reset: 0 };
  for (const canaries of ['1', '4']) {
    for (const [counts, state] of [
      [{ accepted: 100, refused: 90, reset: 20 }, 'completed'],
      [refusesAll, 'rollback_completed'],
    ] as const) {
      const { sim, web } = updating((image) => (image === 'web:2' ? counts : seemsToRefuse), {
        'shoal.update.canary': canaries,
      });
      sim.advance(6 * MINUTE_MS);
      t.is(sim.get(web).update?.state, state);
    }
  }
});

test('canary errors: without connections, the health of the canaries decides', (t) => {
  const { sim, web } = updating(() => ({ accepted: 0, refused: 0, reset: 0 }));
  sim.advance(6 * MINUTE_MS);
  t.is(sim.get(web).update?.state, 'completed');
});

test('canary errors: a canary that is not measured rolls the update back after the hold time, unless it is promoted', (t) => {
  const notMeasured =
    /because the connections of task web\.\d are not measured \(label shoal\.update\.canary\.errors\)$/;
  for (const isPromoted of [false, true]) {
    const { sim, web, message } = updating(() => undefined);
    sim.advance(4 * MINUTE_MS);
    t.is(updated(sim, web), 1);
    t.regex(message(), /^update in progress: 1 of 4 tasks are canaries; .*; it will be rolled back because/);
    t.regex(message(), notMeasured);
    const status = sim.get(web).update ?? t.fail();
    if (isPromoted)
      sim.commit([{ kind: 'setUpdateStatus', serviceId: web, update: { ...status, promoted: true } }]);
    sim.advance(3 * MINUTE_MS);
    t.is(sim.get(web).update?.state, isPromoted ? 'completed' : 'rollback_completed');
    t.is(updated(sim, web), isPromoted ? 4 : 0);
  }
});

test('canary errors: not measured when the hold time ends, because its node restarts, a canary gets another minute', (t) => {
  const { sim, web } = updating((_image, sinceMs) =>
    Math.abs(sinceMs - 5 * MINUTE_MS) < 20_000 ? undefined : HEALTHY,
  );
  sim.advance(7 * MINUTE_MS);
  t.is(sim.get(web).update?.state, 'completed');
});

test('canary errors: the update waits for the first measurement of a canary, and for those of a new leader', (t) => {
  const { sim, web, loads } = updating((_image, sinceMs) => (sinceMs > 5 * MINUTE_MS ? HEALTHY : undefined), {
    'shoal.update.canary.hold': '1s',
  });
  loads.isComplete = false;
  sim.advance(5 * MINUTE_MS);
  t.is(updated(sim, web), 1);
  t.is(sim.get(web).update?.state, 'updating');
  sim.advance(MINUTE_MS);
  t.is(sim.get(web).update?.state, 'completed');
});
