import test from 'ava';
import { afterTrial } from '#manager/leader/after-trial.ts';
import { type Duty, runDuty } from '#manager/leader/duty.ts';
import { nullLog } from '#proto/base/log.ts';
import { clusterRow, testCa } from '#test/support/certificates.ts';
import { openTestStoreWith } from '#test/support/local-log.ts';
import { createOverlay, service } from '#test/support/store-changes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { waitFor } from '#test/support/wait-for.ts';

/** Runs a duty, and records its read barriers and iterations. */
async function start(duty: Omit<Duty, 'name'>) {
  const opened = await openTestStoreWith([]);
  const [clock, term, done] = [new VirtualClock(), new AbortController(), [] as string[]];
  const store = {
    view: () => opened.store.view(),
    update: opened.store.update.bind(opened.store),
    subscribe: opened.store.subscribe.bind(opened.store),
    readBarrier: async () => void done.push('barrier'),
  };
  const iterate = (): ReturnType<Duty['iterate']> => {
    done.push('iteration');
    return duty.iterate();
  };
  const running = runDuty({ ...duty, name: 'test', iterate }, { store, clock, log: nullLog }, term.signal);
  await clock.advance(0);
  return {
    ...{ store, clock, done },
    async [Symbol.asyncDispose]() {
      term.abort();
      await running;
      await opened[Symbol.asyncDispose]();
    },
  };
}

test('duty: reads behind a barrier once, and iterates again when it has asked to', async (t) => {
  await using lab = await start({ iterate: () => 5_000 });
  await lab.clock.advance(4_999);
  t.deepEqual(lab.done, ['barrier', 'iteration']);
  await lab.clock.advance(1);
  t.deepEqual(lab.done, ['barrier', 'iteration', 'iteration']);
});

test('duty: only a change of its tables causes an iteration', async (t) => {
  await using lab = await start({ tables: ['service'], iterate: () => undefined });
  await lab.store.update({ changes: [createOverlay('a')] });
  await lab.clock.advance(0);
  t.deepEqual(lab.done, ['barrier', 'iteration']);
  await lab.store.update({ changes: [service('web')] });
  await waitFor('the next iteration', () => lab.done.length === 3);
});

test('duty: an iteration that throws is repeated', async (t) => {
  await using lab = await start({
    retryMs: 100,
    iterate: () => Promise.reject<undefined>(new Error('no disk')),
  });
  await lab.clock.advance(100);
  t.deepEqual(lab.done, ['barrier', 'iteration', 'iteration']);
});

test('duty: one that reaches outside the cluster begins when a trial ends', async (t) => {
  const cluster = clusterRow(await testCa());
  await using opened = await openTestStoreWith([
    { kind: 'putCluster', cluster: { ...cluster, isTrial: true } },
  ]);
  const [{ store }, clock, term] = [opened, new VirtualClock(), new AbortController()];
  t.teardown(() => term.abort());
  const seen: (boolean | undefined)[] = [];
  const running = afterTrial(
    async () => seen.push(store.view().cluster?.isTrial),
    { store, clock, log: nullLog },
    term.signal,
  );
  await store.readBarrier(term.signal);
  await clock.advance(600_000);
  await store.update({ changes: [{ kind: 'putCluster', cluster }] });
  await running;
  t.deepEqual(seen, [undefined]);
});
