import type { NodeIdentity } from '#agent/session/identity.ts';
import { refusalOf } from '#manager/api/manager.ts';
import { isListedInOwnLog } from '#manager/api/quorum.ts';
import type { StartOpts } from '#manager/consensus/opts.ts';
import { backoffMs } from '#proto/base/backoff.ts';
import type { Clock } from '#proto/base/clock.ts';
import { codeOf, messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { RpcDialer } from '#proto/rpc/types.ts';
import { formatHostPort } from './addresses.ts';
import { askToJoin, askToLeave, type RaftCaller } from './join-raft.ts';
import { controlAddrOf, type LocalManager, type ManagerStart } from './manager.ts';
import type { ManagerHost, RunningManager } from './manager-host.ts';
import type { SwarmFolder, SwarmSettings } from './swarm-settings.ts';

export interface ManagerSwitchModules {
  readonly identity: Pick<NodeIdentity, 'joined' | 'peer' | 'onChange' | 'lock' | 'lockWith'>;
  readonly folder: Pick<SwarmFolder, 'holdsRaft' | 'forgetRaft' | 'setAsideRaft'>;
  readonly host: ManagerHost;
  readonly dialer: RpcDialer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Returns the addresses of the managers that this node knows. */
  readonly managers: () => readonly string[];
  /** Called when the managers refuse this node's certificate: the node should request a new one. */
  readonly onRefused: () => void;
  /** Called when a manager has started, so that the caller can register further RPC services. */
  readonly onStarted?: (manager: LocalManager, dialer: RpcDialer) => void;
}

const RETRY = { firstMs: 500, maxMs: 4_000 };
/** How long a manager that has state asks to rejoin the Raft group before it goes on with that state. */
const ASK_MS_MAX = 5_000;
/** How long a manager waits for the log entry that adds it before it asks the leader whether it is still a member. */
const OWN_ENTRY_MS_MAX = 5_000;
const ONLY_STATE_LOST =
  'the state in swarm/raft is missing from the data root, and no other manager is known. Stop the daemon and replace that directory with the original. ' +
  'Without it, leave the swarm and restore a backup with "shoal cluster restore --production"';

/** Addresses and ports of this node's manager. */
export type ManagerPlace = Pick<SwarmSettings, 'listen' | 'raftPort' | 'advertiseHost' | 'advertisePort'>;

/** Runs a manager on this node while the node's certificate has the role manager. */
export class ManagerSwitch implements AsyncDisposable {
  readonly #settings: ManagerPlace;
  readonly #modules: ManagerSwitchModules;
  readonly #stopping = new AbortController();
  #running: RunningManager | undefined;
  #isLeaving = false;
  #failure: string | undefined;
  /** The last answer with which the other managers have refused this one. */
  #refusal: string | undefined;
  /** True if the node was demoted since its manager last ran: its manager state is obsolete. */
  #wasDemoted = false;
  /** Aborted when the role may have changed: ends the delay before the next attempt. */
  #retryDelay = new AbortController();
  #unsubscribe: () => void = () => undefined;
  /** Starts and stops run one after the other. */
  #turn: Promise<unknown> = Promise.resolve();

  constructor(settings: ManagerPlace, modules: ManagerSwitchModules) {
    this.#settings = settings;
    this.#modules = modules;
  }

  /** The running manager; undefined if there is none. */
  get current(): LocalManager | undefined {
    return this.#running?.manager;
  }

  /** The reason why this node's manager does not run although it should. */
  get failure(): string | undefined {
    return this.#failure;
  }

  /**
   * Starts the manager if this node has that role: with a new cluster, from its state on disk, or by joining the
   * group.
   */
  async start(asked?: ManagerStart): Promise<void> {
    const { identity, host, dialer, onStarted } = this.#modules;
    if (identity.peer().role !== 'manager' || this.#running !== undefined) return;
    const known = host.holdsState();
    const beginning = asked ?? (known ? ({ start: { kind: 'restart' } } as const) : await this.#askToJoin());
    this.#running = await host.start(beginning, this.#stopping.signal);
    this.#failure = undefined;
    const { manager } = this.#running;
    this.#watchRemoval(manager);
    onStarted?.(manager, dialer);
  }

  /** Starts the manager of a node that enters a swarm. If it was demoted meanwhile, it continues as a worker. */
  async enter(asked?: ManagerStart): Promise<void> {
    try {
      await this.start(asked);
    } catch (error) {
      if (codeOf(error) !== 'FORBIDDEN') throw error;
      this.#recordFailure(error);
    }
  }

  /**
   * Starts the manager from its state on disk. If that fails, `failure` holds the reason and the node runs without its
   * manager until `followRole` retries. A manager without state on disk is also left to `followRole`, because joining the
   * Raft group needs the addresses of other managers.
   */
  async resume(): Promise<void> {
    const { identity, folder } = this.#modules;
    try {
      if (identity.peer().role === 'manager' && folder.holdsRaft()) await this.start();
    } catch (error) {
      this.#recordFailure(error);
    }
  }

  /** Starts and stops the manager with each change of the role in the node's certificate from now on. */
  followRole(): void {
    const { identity } = this.#modules;
    const follow = (): void => {
      if (identity.joined && identity.peer().role !== 'manager') this.#wasDemoted = true;
      this.#retryDelay.abort(new Error('the role may have changed'));
      this.#turn = this.#turn.then(() => this.#applyRole());
    };
    this.#unsubscribe = identity.onChange(follow);
    follow();
  }

  /** Encrypts this manager's files with a new key while it runs. NOT_MANAGER if no manager runs here. */
  async rotateKey(): Promise<void> {
    if (this.#running === undefined) throw refusalOf('starting');
    await this.#running.lock.rotateKey();
  }

  /** Removes this manager from its Raft group for good. */
  async leaveGroup(signal: AbortSignal): Promise<void> {
    if (this.current === undefined) return;
    const { consensus, membership } = this.current;
    const { self, members } = await consensus.status();
    if (members.length <= 1) return;
    this.#isLeaving = true;
    if (consensus.leadership().leading) await membership.transferLeadership();
    await askToLeave(self.nodeId, this.#modules, signal);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#unsubscribe();
    this.#stopping.abort(new Error('stopping'));
    await this.#turn;
    await this.#stop();
  }

  async #applyRole(): Promise<void> {
    const { identity, random, clock } = this.#modules;
    for (let attempt = 0; !this.#stopping.signal.aborted && identity.joined; attempt += 1) {
      try {
        if (this.#wasDemoted) await this.#demote();
        return await this.start();
      } catch (error) {
        this.#recordFailure(error);
        if (codeOf(error) === 'FORBIDDEN') this.#modules.onRefused();
        this.#retryDelay = new AbortController();
        const signal = AbortSignal.any([this.#stopping.signal, this.#retryDelay.signal]);
        if (await this.#rejoinAsNew(error, signal)) return;
        await clock.sleep(backoffMs(RETRY, attempt, random), signal).catch(() => undefined);
      }
    }
  }

  /** Records and logs a failure, unless it is the same as the previous one. */
  #recordFailure(error: unknown): void {
    const failure = messageOf(error);
    if (failure === this.#failure || this.#stopping.signal.aborted) return;
    this.#failure = failure;
    this.#modules.log.error('cannot apply the role in this node’s certificate, retrying', { err: error });
  }

  /**
   * Asks to join the Raft group as a new member, because this manager's state is unusable. The other managers refuse until
   * its old membership has been removed, as they rely on its state. Returns whether it has rejoined.
   */
  async #rejoinAsNew(error: unknown, signal: AbortSignal): Promise<boolean> {
    const { folder, identity, log } = this.#modules;
    if (codeOf(error) !== 'FAILED_PRECONDITION' || !folder.holdsRaft()) return false;
    try {
      if (identity.peer().role !== 'manager') return false;
      const start = await this.#askToRejoin(signal);
      log.warn('this manager rejoins the Raft group as a new member, its unusable state is moved', {
        movedTo: await folder.setAsideRaft(),
      });
      await this.start({ start });
      return true;
    } catch (refused) {
      log.debug('cannot rejoin the Raft group as a new member yet', { err: refused });
      return false;
    }
  }

  async #askToRejoin(signal: AbortSignal): Promise<StartOpts> {
    const { clock } = this.#modules;
    const late = new AbortController();
    const cancel = clock.timer(ASK_MS_MAX, () => late.abort(new Error('the other managers do not respond')));
    try {
      return await askToJoin(this.#caller(), this.#modules, AbortSignal.any([signal, late.signal]));
    } finally {
      cancel();
    }
  }

  /** Stops the manager and deletes its state, which would be obsolete by the time this node is promoted again. */
  async #demote(): Promise<void> {
    const { identity, folder } = this.#modules;
    await this.#stop();
    await folder.forgetRaft();
    // Workers are never locked.
    if (identity.lock !== undefined) await identity.lockWith(undefined);
    this.#wasDemoted = false;
    this.#failure = undefined;
  }

  async #stop(): Promise<void> {
    const running = this.#running;
    this.#running = undefined;
    await running?.port?.[Symbol.asyncDispose]();
    await running?.lock[Symbol.asyncDispose]();
    await running?.manager[Symbol.asyncDispose]();
  }

  /** Stops a manager that was removed from its group, whatever role its certificate still has. */
  #watchRemoval(manager: LocalManager): void {
    const removed = (): void => {
      if (!this.#isLeaving) this.#turn = this.#turn.then(() => this.#handleRemoval(manager));
    };
    if (manager.membership.isRemoved()) return removed();
    manager.membership.onRemoved(removed);
    this.#wasRemovedWhileJoining(manager).then(
      (wasRemoved) => wasRemoved && removed(),
      (err: unknown) =>
        this.#modules.log.debug('the manager stopped before its membership was checked', { err }),
    );
  }

  /**
   * A manager learns of its removal from the members in its log. One that was restarted before its log had caught up may
   * know none of them, so it asks to join again: the leader gives another Raft id only if the old one was removed.
   */
  async #wasRemovedWhileJoining(manager: LocalManager): Promise<boolean> {
    const { signal } = this.#stopping;
    for (;;) {
      await this.#modules.clock.sleep(OWN_ENTRY_MS_MAX, signal);
      if (this.current !== manager || this.#isLeaving) return false;
      const status = await manager.consensus.status();
      if (isListedInOwnLog(status)) return false;
      const answer = await this.#askToRejoin(signal).catch(() => undefined);
      if (answer?.kind !== 'join' || answer.raftId === status.self.raftId) continue;
      this.#modules.log.warn('this manager was removed before it had joined the Raft group, joining again');
      return true;
    }
  }

  /** Stops a manager that was removed from its group, and starts it again if the node still has that role. */
  async #handleRemoval(manager: LocalManager): Promise<void> {
    if (this.current !== manager || this.#stopping.signal.aborted) return;
    const { folder, log } = this.#modules;
    const wantedRole = manager.store.view().nodes.get(manager.nodeId)?.spec.role;
    try {
      await this.#stop();
      if (wantedRole !== 'manager') await folder.forgetRaft();
      else {
        const movedTo = await folder.setAsideRaft();
        log.warn('this manager was removed from the Raft group, its state is moved', { movedTo });
      }
    } catch (error) {
      log.error('cannot stop this removed manager and clear its state', { err: error });
    }
    await this.#applyRole();
  }

  async #askToJoin(): Promise<ManagerStart> {
    const failed = (error: unknown): void => {
      const isAlone = this.#modules.managers().every((addr) => addr === controlAddrOf(this.#settings));
      if (isAlone) this.#failure = ONLY_STATE_LOST;
      // A refusal says what to do. The next attempt may first call a manager that is down, such as this one.
      else if (this.#failure === undefined || this.#failure !== this.#refusal)
        this.#failure = `this manager has not joined the Raft group yet: ${messageOf(error)}`;
    };
    try {
      return { start: await askToJoin(this.#caller(), { ...this.#modules, failed }, this.#stopping.signal) };
    } catch (error) {
      this.#refusal = messageOf(error);
      throw error;
    }
  }

  #caller(): RaftCaller {
    const { advertiseHost, raftPort } = this.#settings;
    return {
      nodeId: this.#modules.identity.peer().nodeId,
      raftAddr: formatHostPort({ host: advertiseHost, port: raftPort }),
      controlAddr: controlAddrOf(this.#settings),
    };
  }
}
