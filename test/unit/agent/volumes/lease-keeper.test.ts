import test from 'ava';
import { LeaseKeeper } from '#agent/volumes/lease-keeper.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';

const HELD = [{ name: 'db', taskIds: ['t1' as TaskId], peerAddr: 'peer' }];

class KeeperLab {
  readonly clock = new VirtualClock();
  granting = ['manager', 'peer'];
  asked = new Set<string>();
  /** The volumes of the last request. */
  serving: readonly string[] | undefined;
  taskIds: readonly string[] | undefined;
  isRunning = true;
  hasFence = true;
  untilMs: number = LIMITS.volumeLeaseMs;
  probe = async (): Promise<void> => undefined;
  readonly keeper = new LeaseKeeper({
    ...{ clock: this.clock, log: nullLog },
    ask:
      ({ serving, taskIds }) =>
      async (addr = 'manager', names = []) => {
        [this.serving, this.taskIds] = [serving, taskIds];
        this.asked.add(addr);
        return this.granting.includes(addr) ? names : [];
      },
    isRunning: () => this.isRunning,
    extendFence: async (_id, leftMs) => {
      if (!this.hasFence) throw new Error('no such table');
      this.untilMs = this.clock.monotonicMs() + leftMs();
    },
    probeDisk: () => this.probe(),
  });

  constructor() {
    this.keeper.follow({ held: HELD, renewedAtMs: 0 });
  }

  get isSilent(): boolean {
    return this.untilMs <= this.clock.monotonicMs();
  }
}

test('lease keeper: asks nobody while the daemon renews, and at once when the daemon has ended', async (t) => {
  const lab = new KeeperLab();
  for (let renewedAtMs = 1; renewedAtMs < 10; renewedAtMs++) {
    await lab.clock.advance(5_000);
    lab.keeper.follow({ held: HELD, renewedAtMs });
  }
  t.is(lab.asked.size, 0);
  lab.keeper.daemonEnded();
  await lab.clock.advance(1);
  t.deepEqual(lab.serving, ['db']);
});

test('lease keeper: a daemon that starts again and again without renewing does not hold it back', async (t) => {
  const lab = new KeeperLab();
  for (let starts = 0; starts < 30; starts++) {
    await lab.clock.advance(3_000);
    lab.keeper.follow({ held: HELD });
  }
  t.false(lab.isSilent);
});

for (const granting of ['manager', 'peer'])
  test(`lease keeper: the ${granting} alone keeps a task answering while the daemon hangs`, async (t) => {
    const lab = new KeeperLab();
    lab.granting = [granting];
    await lab.clock.advance(3 * LIMITS.volumeLeaseMs);
    t.false(lab.isSilent);
    lab.granting = [];
    await lab.clock.advance(LIMITS.volumeLeaseMs);
    t.true(lab.isSilent);
  });

test('lease keeper: new orders end the requests to the node of a former copy, also in a round that has begun', async (t) => {
  const lab = new KeeperLab();
  lab.probe = () => lab.clock.sleep(500);
  lab.keeper.daemonEnded();
  await lab.clock.advance(100);
  lab.keeper.follow({ held: [{ name: 'db', taskIds: ['t1' as TaskId] }] });
  await lab.clock.advance(LIMITS.volumeLeaseMs);
  t.deepEqual([...lab.asked], ['manager']);
});

const FAULTS: Record<string, (lab: KeeperLab) => void> = {
  'a disk that gives errors': (lab) => (lab.probe = () => Promise.reject(new Error('EIO'))),
  'a disk that hangs': (lab) => (lab.probe = () => new Promise(() => undefined)),
  'a fence that cannot be extended': (lab) => (lab.hasFence = false),
};

for (const [fault, cause] of Object.entries(FAULTS))
  test(`lease keeper: with ${fault}, it does not hold the failover back`, async (t) => {
    const lab = new KeeperLab();
    await lab.clock.advance(LIMITS.volumeLeaseMs);
    t.deepEqual(lab.serving, ['db']);
    cause(lab);
    await lab.clock.advance(LIMITS.volumeLeaseMs);
    t.deepEqual(lab.serving, []);
  });

test('lease keeper: reports a task without a lease, and sets no fence for it', async (t) => {
  const lab = new KeeperLab();
  lab.keeper.follow({ held: [], watched: [{ name: 'db', taskIds: ['t1' as TaskId] }] });
  lab.hasFence = false;
  await lab.clock.advance(3 * LIMITS.volumeLeaseMs);
  t.deepEqual([lab.serving, [...lab.asked]], [['db'], ['manager']]);
});

test('lease keeper: asks for the clients of a task that has only a bind mount', async (t) => {
  const lab = new KeeperLab();
  lab.keeper.follow({ held: [], tied: ['t2' as TaskId] });
  await lab.clock.advance(LIMITS.volumeLeaseMs);
  t.deepEqual([lab.serving, lab.taskIds, [...lab.asked]], [[], ['t2'], ['manager']]);
});

test('lease keeper: reports nothing for a task that has ended', async (t) => {
  const lab = new KeeperLab();
  lab.isRunning = false;
  await lab.clock.advance(LIMITS.volumeLeaseMs);
  t.is(lab.asked.size, 0);
});
