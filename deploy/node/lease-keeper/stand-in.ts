import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { extendFence } from '#agent/core/linux/net/fence.ts';
import { isAlive } from '#agent/core/linux/processes/process.ts';
import { NetworkStandIn, removeStandIn } from '#agent/net/stand-in.ts';
import { type ManagerCall, managerCalls } from '#agent/session/manager-calls.ts';
import type { AskForLeases } from '#agent/volumes/lease-grants.ts';
import { type KeeperReport, LeaseKeeper } from '#agent/volumes/lease-keeper.ts';
import { systemClock as clock } from '#proto/base/clock.ts';
import { Coalescer } from '#proto/base/coalescer.ts';
import { nullLog as log } from '#proto/base/log.ts';
import { systemRandom as random } from '#proto/base/random.ts';
import { openDialer } from '#proto/rpc/client.ts';
import { HeldIdentity } from '#proto/rpc/identity.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { ContainerAddress } from '#proto/types/volumes/serving.ts';
import type { KeeperWork, LeasedTask } from './config.ts';

/** A full disk has not failed. */
const FULL = ['ENOSPC', 'EDQUOT'];

/** Connects the lease keeper to its machine and cluster. */
export class StandIn {
  readonly #keeper: LeaseKeeper;
  readonly #network: NetworkStandIn;
  readonly #identity: HeldIdentity;
  readonly #dialer: RpcDialer;
  readonly #callManager: ManagerCall<'VolumeLeases'>;
  readonly #redirections = new Coalescer(() => this.#redirect());
  #work: KeeperWork;
  #managerAddr = '';
  #wantsQueries = false;
  #hasTable = false;

  /** `onNoTask` is called while the daemon is away and none of its tasks runs. */
  constructor(work: KeeperWork, onNoTask: () => void) {
    this.#work = work;
    this.#identity = new HeldIdentity(work.identity);
    this.#dialer = openDialer({}, { identity: this.#identity });
    const manager = (avoid: string | undefined): string | undefined => this.#pickManager(avoid);
    this.#callManager = managerCalls('VolumeLeases', { dialer: this.#dialer, manager });
    this.#network = new NetworkStandIn(work.place, { clock, random, log });
    this.#keeper = new LeaseKeeper({
      ...{ clock, log },
      ask: (report) => this.#ask(report),
      isRunning: (id) => this.#running(id) !== undefined,
      extendFence: async (id, leftMs) => {
        const task = this.#running(id);
        if (task !== undefined) await extendFence(task.netns, leftMs, { clock });
      },
      probeDisk: () => probeDisk(work.place.dataRoot),
      onRound: () => {
        this.#wantsQueries = true;
        void this.#redirections.run();
        if (!this.#work.tasks.some(({ init }) => isAlive(init))) onNoTask();
      },
    });
  }

  follow(work: KeeperWork): void {
    this.#identity.set(work.identity);
    this.#work = work.managers.length > 0 ? work : { ...work, managers: this.#work.managers };
    this.#keeper.follow(work.orders);
    // The daemon's resolver opens before its leases do.
    void this.stepBack();
  }

  daemonEnded(): void {
    this.#keeper.daemonEnded();
  }

  /** Leaves DNS to the daemon until the next round. Never rejects. */
  stepBack(): Promise<void> {
    this.#wantsQueries = false;
    return this.#redirections.run();
  }

  /** A failure must not cost the lease. The next round tries again, and the rules expire by themselves. */
  async #redirect(): Promise<void> {
    const [had, wants] = [this.#hasTable, this.#wantsQueries];
    this.#hasTable = wants;
    if (had || wants)
      await (wants ? this.#network.answerQueries() : removeStandIn(this.#work.place, { clock })).catch(
        () => undefined,
      );
  }

  #ask(report: KeeperReport): AskForLeases {
    return async (peerAddr, names, signal) => {
      const request = { names: [...names], ...report };
      if (peerAddr !== undefined)
        return (await this.#dialer.client('VolumeLeases', peerAddr, 'node').renew(request, { signal })).names;
      const reply = await this.#callManager(signal, (client, opts) => client.renew(request, opts));
      await this.#network.route(reply.addresses as ContainerAddress[]).catch(() => undefined);
      return reply.names;
    };
  }

  /** Stays with one manager until it fails, and then takes the next. */
  #pickManager(failed: string | undefined): string | undefined {
    const { managers } = this.#work;
    const at = managers.indexOf(this.#managerAddr) + (failed === undefined ? 0 : 1);
    this.#managerAddr = managers[Math.max(0, at) % managers.length] ?? '';
    return this.#managerAddr || undefined;
  }

  #running(taskId: TaskId): LeasedTask | undefined {
    return this.#work.tasks.find(({ id, init }) => id === taskId && isAlive(init));
  }
}

async function probeDisk(dataRoot: string): Promise<void> {
  try {
    await writeFile(join(dataRoot, 'engine/disk-probe'), '\n', { mode: 0o600, flush: true });
  } catch (error) {
    if (!FULL.includes((error as NodeJS.ErrnoException).code ?? '')) throw error;
  }
}
