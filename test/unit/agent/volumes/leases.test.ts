import test from 'ava';
import type { KeeperOrders } from '#agent/volumes/lease-keeper.ts';
import { Leases } from '#agent/volumes/leases.ts';
import type { PhaseJob } from '#agent/volumes/phase-runner.ts';
import type { LeaseTerms } from '#agent/volumes/plan/lease-terms.ts';
import { LIMITS } from '#proto/base/limits.ts';
import { nullLog } from '#proto/base/log.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { SELF } from '#test/support/agent-tasks.ts';
import { VirtualClock } from '#test/support/virtual-clock.ts';
import {
  assignmentsWith,
  dataOf,
  OTHER,
  operationOf,
  volumeOf,
} from '#test/support/volumes/assigned-volumes.ts';

const COPY = { id: 1, nodeId: OTHER, atMs: 0, isFenced: true };
const HELD = volumeOf(dataOf(1), { standby: COPY });

class LeaseLab {
  readonly clock = new VirtualClock();
  /** The nodes that renew the lease. */
  granting = ['manager', 'peer'];
  delayMs = 0;
  isDiskFull = false;
  keeperFailure = '';
  orders: KeeperOrders | undefined;
  /** When the task's packets stop. */
  untilMs: number | undefined;
  #stored: LeaseTerms | undefined;
  leases = this.#start();

  get isSilent(): boolean {
    return this.untilMs !== undefined && this.untilMs <= this.clock.monotonicMs();
  }

  async assign(volume: AssignedVolume, tasks = ['t1']): Promise<void> {
    const peers = new Map([[OTHER, { peerAddr: 'peer' } as NetworkPeer]]);
    this.leases.assign({ ...assignmentsWith(volume, tasks), peers });
    await this.clock.advance(1);
  }

  async restart(): Promise<void> {
    await this.leases[Symbol.asyncDispose]();
    this.leases = this.#start();
  }

  #start(): Leases {
    return new Leases({
      ...{ clock: this.clock, log: nullLog },
      storage: {
        read: () => this.#stored,
        write: (terms) => {
          if (this.isDiskFull) throw new Error('no space left');
          this.#stored = terms;
        },
      },
      ask: async (addr, names) => {
        const answer = this.granting.includes(addr ?? 'manager') ? names : [];
        if (this.delayMs > 0) await this.clock.sleep(this.delayMs);
        return answer;
      },
      instructKeeper: async (orders) => {
        this.orders = orders;
        if (this.keeperFailure) throw new Error(this.keeperFailure);
      },
      fence: async (id, leftMs) => {
        if (id === 'hanging') await new Promise(() => undefined);
        this.untilMs = leftMs && this.clock.monotonicMs() + leftMs();
      },
    });
  }
}

for (const granting of ['manager', 'peer'])
  test(`lease: the ${granting} alone keeps a task answering, also after a restart of the daemon`, async (t) => {
    const lab = new LeaseLab();
    await lab.assign(HELD);
    lab.granting = [granting];
    await lab.restart();
    await lab.clock.advance(3 * LIMITS.volumeLeaseMs);
    t.false(lab.isSilent);
    lab.granting = [];
    await lab.clock.advance(LIMITS.volumeLeaseMs);
    t.true(lab.isSilent);
  });

test('lease: a container that hangs does not silence the others', async (t) => {
  const lab = new LeaseLab();
  await lab.assign(HELD, ['hanging', 't1']);
  await lab.clock.advance(3 * LIMITS.volumeLeaseMs);
  t.true((lab.untilMs ?? 0) > lab.clock.monotonicMs());
});

test('lease: it counts from before the request, however late the answer comes', async (t) => {
  const lab = new LeaseLab();
  lab.delayMs = 3_000;
  const askedAtMs = lab.clock.monotonicMs();
  await lab.assign(HELD);
  await lab.clock.advance(3_500);
  t.is(lab.untilMs, askedAtMs + LIMITS.volumeLeaseMs);
});

test('lease: the fence goes with the label, and stays when another node has the data', async (t) => {
  const lab = new LeaseLab();
  await lab.assign(HELD);
  await lab.assign(volumeOf(dataOf(1)));
  t.is(lab.untilMs, undefined);
  await lab.assign(HELD);
  await lab.assign(volumeOf(dataOf(2, { nodeId: OTHER })));
  await lab.clock.advance(LIMITS.volumeLeaseMs);
  t.true(lab.isSilent);
});

test('lease: a copy permits a failover only if the keeper has the current orders', async (t) => {
  const lab = new LeaseLab();
  await lab.assign(HELD);
  const job = { volume: HELD, operation: operationOf('standby', 'pause', { standby: COPY }) } as PhaseJob;
  const pause = lab.leases.confirming(async () => ({}));
  await t.notThrowsAsync(pause(job));
  lab.keeperFailure = 'the keeper does not respond';
  await t.throwsAsync(pause(job), { message: /no lease for a failover: the keeper does not respond/ });
  await lab.clock.advance(3 * LIMITS.volumeLeaseMs);
  t.false(lab.isSilent);
});

test("lease: the copy's node refuses it during a failover, which fails unless that is on disk", async (t) => {
  const [lab, standby] = [new LeaseLab(), { ...COPY, nodeId: SELF.nodeId }];
  const volume = volumeOf(dataOf(1, { nodeId: OTHER }), { standby });
  await lab.assign(volume);
  t.deepEqual(lab.leases.grantedTo(OTHER), ['db']);
  const operation = operationOf('failover', 'outlast-lease', { standby });
  const waitOut = () =>
    lab.leases.waitOut({ volume, operation, signal: new AbortController().signal } as PhaseJob);
  lab.isDiskFull = true;
  await lab.assign({ ...volume, operation });
  t.deepEqual(lab.leases.grantedTo(OTHER), []);
  await t.throwsAsync(waitOut(), { message: 'no space left' });

  lab.isDiskFull = false;
  const startMs = lab.clock.monotonicMs();
  const waitedMs = waitOut().then(() => lab.clock.monotonicMs() - startMs);
  await lab.clock.advance(2 * LIMITS.volumeLeaseMs);
  t.true((await waitedMs) > LIMITS.volumeLeaseMs);
  await lab.restart();
  t.deepEqual(lab.leases.grantedTo(OTHER), []);
});

test("lease: the copy's node waits longer for a node that is down but still asks", async (t) => {
  const standby = { ...COPY, nodeId: SELF.nodeId };
  const operation = operationOf('failover', 'outlast-lease', { standby });
  const volume = volumeOf(dataOf(1, { nodeId: OTHER }), { standby, operation });
  const waitedMs = async (asks: boolean): Promise<number> => {
    const lab = new LeaseLab();
    await lab.assign(volume);
    const job = { volume, operation, signal: new AbortController().signal } as PhaseJob;
    const endMs = lab.leases.waitOut(job).then(() => lab.clock.monotonicMs());
    await lab.clock.advance(1_000);
    if (asks) t.deepEqual(lab.leases.renewFor(OTHER), []);
    await lab.clock.advance(2 * LIMITS.volumeLeaseMs);
    return endMs;
  };
  t.is((await waitedMs(true)) - (await waitedMs(false)), 15_000);
});

test('leases: the keeper watches the tasks of every followed volume, unless they have a lease', async (t) => {
  const lab = new LeaseLab();
  const watched = () => lab.orders?.watched?.flatMap(({ taskIds }) => taskIds);
  await lab.assign(volumeOf(dataOf(1)));
  await lab.restart();
  await lab.clock.advance(1);
  const before = lab.orders?.renewedAtMs;
  await lab.clock.advance(5_000);
  t.deepEqual([watched(), lab.untilMs], [['t1'], undefined]);
  t.not(lab.orders?.renewedAtMs, before);
  await lab.assign(HELD);
  t.deepEqual(watched(), []);
  await lab.assign(volumeOf(dataOf(2, { nodeId: OTHER })));
  t.deepEqual(watched(), []);
});
