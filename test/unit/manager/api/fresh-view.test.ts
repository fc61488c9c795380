import test from 'ava';
import { freshView } from '#manager/api/handlers.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

type Modules = Parameters<typeof freshView>[0];

/** A manager without a leader whose read barrier never resolves. */
function alone(clock: VirtualClock): Modules {
  const readBarrier = (signal?: AbortSignal): Promise<void> =>
    new Promise((_resolve, reject) => {
      signal?.addEventListener('abort', () => reject(signal.reason as Error));
    });
  return {
    store: { readBarrier } as unknown as Modules['store'],
    consensus: { leadership: () => ({ leading: false, term: 1 }) } as Modules['consensus'],
    leaderless: () => ({ sinceMs: 0, forMs: clock.monotonicMs() }),
    nodeId: 'self' as Modules['nodeId'],
  };
}

test('waiting read: fails after a long time without a leader', async (t) => {
  const clock = new VirtualClock();
  const answers: string[] = [];
  const asked = freshView(alone(clock), clock).catch((error: Error) => answers.push(error.message));
  await clock.advance(4_000);
  t.deepEqual(answers, [], 'somebody may still come to lead');
  await clock.advance(2_000);
  await asked;
  t.regex(answers[0] ?? '', /^The swarm does not have a leader/);
});

test("waiting read: fails with the reason if the manager's disk is full", async (t) => {
  const clock = new VirtualClock();
  const { store, nodeId } = alone(clock);
  const consensus = { leadership: () => ({ leading: false, term: 1, leader: {} }) } as Modules['consensus'];
  const asked = freshView({ store, consensus, nodeId, diskFull: () => true }, clock);
  const refused = t.throwsAsync(asked, { code: 'UNAVAILABLE', message: /^The disk of this manager is full/ });
  await clock.advance(1_000);
  await refused;
});

test('completed read: leaves no timer', async (t) => {
  const timers = new Set<object>();
  const clock = {
    timer: () => {
      const timer = {};
      timers.add(timer);
      return () => void timers.delete(timer);
    },
  };
  const readBarrier = async (): Promise<void> => void t.is(timers.size, 1);
  const store = { readBarrier, view: () => 'view' } as unknown as Modules['store'];
  t.is((await freshView({ ...alone(new VirtualClock()), store }, clock)) as unknown, 'view');
  t.is(timers.size, 0);
});
