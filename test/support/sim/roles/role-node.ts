import { Renewal, type WantedCertificate } from '#agent/session/renewal.ts';
import type { LocalManager } from '#deploy/node/swarm/manager.ts';
import type { ManagerHost } from '#deploy/node/swarm/manager-host.ts';
import { ManagerSwitch } from '#deploy/node/swarm/manager-switch.ts';
import type { StartOpts } from '#manager/consensus/opts.ts';
import { hasRaftState } from '#manager/consensus/state.ts';
import { syncRaftMembership } from '#manager/leader/role-keeper.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { RpcDialer, TlsIdentity } from '#proto/rpc/types.ts';
import type { ClusterId, NodeId } from '#proto/types/ids.ts';
import type { NodeRole } from '#proto/types/states.ts';
import { type ProcessState, type SimManager, STATE_DIR } from '../group/manager.ts';
import { type Owner, type SimTime, SkewedClock, whileAlive } from '../time.ts';

/** Long enough that no certificate is renewed for its age. */
const LIFETIME_MS = 90 * 24 * 3_600_000;
const DISK_MS_MAX = 5;

export interface RoleNodeModules {
  readonly time: SimTime;
  readonly random: Random;
  readonly log: Log;
  /** Calls managers in the name of a node. */
  readonly dialer: (node: RoleNode) => RpcDialer;
  readonly issue: (node: RoleNode) => Promise<TlsIdentity>;
  /** Whether nodes compare each new certificate with the latest role that a manager sent; false is a planted bug. */
  readonly comparesRoles: boolean;
}

/** A node of a simulated cluster: its certificate and its Raft state on disk, and its daemon while that runs. */
export class RoleNode {
  readonly #modules: RoleNodeModules;
  /** Its Raft state, and the manager that runs on it. */
  readonly raft: SimManager;
  /** The role in its certificate; undefined before it has joined the cluster and once it has left. */
  role: NodeRole | undefined;
  /** host:port of the known managers. */
  managers: readonly string[] = [];
  daemon: RoleDaemon | undefined;

  constructor(raft: SimManager, modules: RoleNodeModules) {
    this.raft = raft;
    this.#modules = modules;
  }

  get id(): NodeId {
    return this.raft.nodeId;
  }

  /**
   * Starts the daemon: as a new member of the cluster with `start` or 'join', otherwise from its state on disk.
   * Resolves when the node has its role, or was killed.
   */
  start(how: StartOpts | 'join' | 'again'): Promise<void> {
    const daemon = new RoleDaemon(this, this.#modules);
    this.daemon = daemon;
    return Promise.race([daemon.killed, daemon.start(how)]);
  }

  kill(power: boolean): void {
    this.daemon?.kill();
    this.daemon = undefined;
    this.raft.end(power);
  }

  /** Leaves the cluster like `docker swarm leave --force`. */
  async leave(patienceMs: number): Promise<void> {
    const { daemon } = this;
    if (daemon === undefined) return;
    const late = new AbortController();
    this.#modules.time.after(patienceMs, () => late.abort(new Error('no manager answers')));
    const end = await Promise.race([daemon.killed, daemon.leave(late.signal)]);
    if (this.daemon === daemon) this.kill(false);
    // Another operator has demoted the others meanwhile. `leave --force` then erases the swarm, as in Docker, and would end the history.
    if (end === 'last-manager') return;
    this.raft.forget();
    this.role = undefined;
  }
}

/** One run of a node's daemon: the parts that follow the node's role, connected as in deploy/node. */
export class RoleDaemon implements Owner {
  readonly #node: RoleNode;
  readonly #modules: RoleNodeModules;
  readonly #clock: SkewedClock;
  readonly #renewal: Renewal;
  readonly #changed = new Set<(identity: TlsIdentity) => void>();
  readonly manager: ManagerSwitch;
  readonly #killed = Promise.withResolvers<void>();
  heldUntilMs = 0;
  gone = false;

  constructor(node: RoleNode, modules: RoleNodeModules) {
    this.#node = node;
    this.#modules = modules;
    this.#clock = new SkewedClock(1, modules.time, this);
    const { random, log } = modules;
    const shared = { identity: this.#identity(), clock: this.#clock, random, log };
    this.#renewal = new Renewal({ ...shared, issue: () => whileAlive(this, modules.issue(node)) });
    const { name } = node.raft;
    this.manager = new ManagerSwitch(
      { listen: { host: name, port: 2 }, raftPort: 1, advertiseHost: name },
      {
        ...shared,
        dialer: modules.dialer(node),
        folder: this.#folder(),
        host: this.#host(),
        managers: () => node.managers,
        onRefused: () => this.#renewal.renewNow(),
      },
    );
  }

  /** A manager names the role that the node should have. */
  told(wanted: WantedCertificate): void {
    if (this.#modules.comparesRoles) this.#renewal.follow(wanted);
    else if (wanted.role !== this.#node.role) this.#renewal.renewNow();
  }

  get killed(): Promise<void> {
    return this.#killed.promise;
  }

  kill(): void {
    this.gone = true;
    this.#killed.resolve();
  }

  async start(how: StartOpts | 'join' | 'again'): Promise<void> {
    if (how === 'again') await this.manager.resume();
    else await this.manager.enter(how === 'join' ? undefined : { start: how });
    if (!this.gone) this.manager.followRole();
  }

  async leave(patience: AbortSignal): Promise<'left' | 'last-manager'> {
    await this.manager.leaveGroup(patience).catch(() => undefined);
    const voters = this.manager.current?.consensus.members().filter(({ learner }) => !learner);
    if (voters?.length === 1 && voters[0]?.nodeId === this.#node.id) return 'last-manager';
    await this.#renewal[Symbol.asyncDispose]();
    await this.manager[Symbol.asyncDispose]();
    return 'left';
  }

  #identity() {
    const node = this.#node;
    return {
      joined: true,
      lock: undefined,
      lockWith: async () => undefined,
      peer: () => ({ nodeId: node.id, role: node.role ?? 'worker', clusterId: 'sim' as ClusterId }),
      validity: () => ({ fromMs: this.#clock.wallMs(), untilMs: this.#clock.wallMs() + LIFETIME_MS }),
      tls: () => ({ issuer: '', key: '', trusted: [] }),
      onChange: (changed: (identity: TlsIdentity) => void) => {
        this.#changed.add(changed);
        return () => void this.#changed.delete(changed);
      },
      adopt: async (identity: TlsIdentity) => {
        await this.#write();
        node.role = identity.certificate as NodeRole;
        for (const changed of [...this.#changed]) changed(identity);
      },
    };
  }

  #folder() {
    const { raft } = this.#node;
    const forget = async (): Promise<string> => {
      await this.#write();
      raft.forget();
      return 'aside';
    };
    return {
      holdsRaft: () => hasRaftState(raft.disk, STATE_DIR),
      forgetRaft: async () => void (await forget()),
      setAsideRaft: forget,
    };
  }

  #host(): ManagerHost {
    const { raft } = this.#node;
    return {
      holdsState: () => hasRaftState(raft.disk, STATE_DIR),
      start: async ({ start }) => {
        await whileAlive(this, Promise.resolve());
        await whileAlive(this, raft.start(start.kind === 'restart' ? undefined : start));
        const { life } = raft;
        if (life?.raftModules === undefined) throw new ShoalError('UNAVAILABLE', 'the manager ended');
        const lock = { rotateKey: async () => undefined, [Symbol.asyncDispose]: async () => undefined };
        return { manager: this.#manager(life), lock };
      },
    };
  }

  /** Returns what ManagerSwitch uses of a manager; it keeps the roles while it leads. */
  #manager(life: ProcessState): LocalManager {
    const stop = keepRolesWhileLeading(life, this.#modules.log);
    const { raft, id } = this.#node;
    const manager = {
      nodeId: id,
      store: life.store,
      ...life.raftModules,
      [Symbol.asyncDispose]: async () => {
        stop();
        await raft.stop();
      },
    };
    return manager as unknown as LocalManager;
  }

  #write(): Promise<void> {
    const { random } = this.#modules;
    return new Promise((resolve) => void this.#clock.timer(random.next() * DISK_MS_MAX, resolve));
  }
}

function keepRolesWhileLeading({ store, raftModules, clock }: ProcessState, log: Log): () => void {
  if (store === undefined || raftModules === undefined) throw new Error('the manager does not run');
  const { consensus, membership } = raftModules;
  let term: AbortController | undefined;
  const follow = ({ leading }: { readonly leading: boolean }): void => {
    if (leading === (term !== undefined)) return;
    term?.abort(new Error('another manager leads'));
    term = leading ? new AbortController() : undefined;
    if (term !== undefined)
      void syncRaftMembership({ store, consensus, membership, clock, log }, term.signal);
  };
  const unfollow = consensus.onLeadership(follow);
  follow(consensus.leadership());
  return () => {
    unfollow();
    term?.abort(new Error('the manager is stopping'));
  };
}
