import test, { type ExecutionContext } from 'ava';
import { FileWrites } from '#manager/deployments/images/file-writes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { settlePromises, VirtualClock } from '#test/support/virtual-clock.ts';
import { running, withFiles } from '../plan/compose-stack.ts';
import { JOB } from '../plan/simulated-stack.ts';
import { dialerOf } from './image-nodes.ts';

/** Lets a migration fail, and has the node of its directory answer with `answer`. */
async function write(t: ExecutionContext, answer: (attempt: number) => Promise<object>) {
  const sim = running(withFiles('migrate:1', 1, JOB), withFiles('web:1', 1));
  for (const name of ['a', 'b']) sim.node(name, {}, { description: descriptionOf(name) });
  const clock = new VirtualClock();
  let attempts = 0;
  const dialer = dialerOf('writeFiles', () => answer(++attempts));
  const store = { view: () => sim.view, subscribe: () => () => undefined };
  const writes = new FileWrites({ store, clock, dialer, random: seededRandom(1) });
  t.teardown(writes.subscribe(() => sim.observe(writes.observations())));
  sim.observe(writes.observations());
  sim.submit([withFiles('migrate:crash', 2, JOB)], { keepsOthers: true });
  sim.advance(10_000);
  writes.observations();
  await settlePromises();
  return { sim, clock, attempts: () => attempts };
}

test('a rollback waits for the node that writes its files, also while that restarts', async (t) => {
  const { sim, clock, attempts } = await write(t, async (attempt) =>
    attempt < 3 ? Promise.reject(new ShoalError('UNAVAILABLE', 'refused')) : { error: '' },
  );
  t.is(sim.progress().summary, "waits for the nodes to write the project's files");
  await clock.advance(10_000);
  t.deepEqual([sim.finish(), attempts()], ['rolled-back', 3]);
});

test('a lasting failure names the node, the volume and the cause', async (t) => {
  const { sim, clock } = await write(t, async () => ({ error: 'no space\nleft' }));
  await clock.advance(70_000);
  t.is(sim.finish(), 'failed');
  t.regex(sim.progress().summary, /node \w cannot write the project's files to volume app: no space left/);
});
