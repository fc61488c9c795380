import test, { type ExecutionContext } from 'ava';
import { NodeCalls, shownCause } from '#manager/deployments/images/node-calls.ts';
import type { Update } from '#manager/store/changes.ts';
import { FileWrites } from '#manager/volumes/file-writes.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { seededRandom } from '#proto/base/random.ts';
import { descriptionOf } from '#test/support/store-changes.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import { dialerOf } from '../deployments/images/image-nodes.ts';
import { running, withFiles } from '../deployments/plan/compose-stack.ts';
import { JOB } from '../deployments/plan/simulated-stack.ts';

/** Lets a migration fail. Then a new leader asks the node of its directory, which responds with `respond`. */
function write(t: ExecutionContext, respond: (attempt: number) => Promise<object>) {
  const sim = running(withFiles('migrate:1', 1, JOB), withFiles('web:1', 1));
  for (const name of ['a', 'b']) sim.node(name, {}, { description: descriptionOf(name) });
  const clock = new VirtualClock();
  let attempts = 0;
  const dialer = dialerOf('writeFiles', () => respond(++attempts));
  const update = async ({ changes }: Update): Promise<number> => {
    sim.commit([...changes]);
    return sim.view.version;
  };
  const store = { view: () => sim.view, subscribe: () => () => undefined, update };
  const calls = new NodeCalls({ store, dialer });
  const writes = new FileWrites({ store, clock, calls, shownCause, random: seededRandom(1) });
  sim.observe(writes.observations());
  sim.submit([withFiles('migrate:crash', 2, JOB)], { keepsOthers: true });
  sim.advance(10_000);
  t.teardown(writes.subscribe(() => sim.observe(writes.observations())));
  return { sim, clock, attempts: () => attempts, files: () => sim.view.volumes.get('app')?.files };
}

const RESTORED = { subpath: 'files', image: 'files:1', isRestored: true };

test('a rollback waits for the node that writes its files, also while that restarts', async (t) => {
  const { sim, clock, attempts, files } = write(t, async (attempt) =>
    attempt < 3 ? Promise.reject(new ShoalError('UNAVAILABLE', 'refused')) : { error: '' },
  );
  t.regex(sim.progress().summary, /waits for the nodes to write the project's files/);
  await clock.advance(10_000);
  sim.observe({});
  t.deepEqual([sim.finish(), attempts(), files()], ['rolled-back', 3, [RESTORED]]);
});

test('a lasting failure names the node, the volume and the cause, and the node gets the files once it has gone', async (t) => {
  let error = 'no space\nleft';
  const { sim, clock, files } = write(t, async () => ({ error }));
  await clock.advance(70_000);
  t.is(sim.finish(), 'failed');
  t.regex(sim.progress().summary, /node \w cannot write the project's files to volume app: no space left/);
  t.deepEqual(files(), [{ ...RESTORED, isPending: true }]);
  error = '';
  await clock.advance(10_000);
  t.deepEqual(files(), [RESTORED]);
});
