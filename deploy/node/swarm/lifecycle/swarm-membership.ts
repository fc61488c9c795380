import type { Addresses, JoinRequest } from '#manager/api/convert/swarm-requests.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import { nodeIdAt } from '#proto/rpc/node-at.ts';
import type { PeerIdentity } from '#proto/rpc/types.ts';
import type { DaemonOpts } from '../../config/flags.ts';
import { bridgeAddresses } from '../../machine.ts';
import { type HostPort, managerAddress } from '../addresses.ts';
import {
  type SwarmServices,
  type SwarmServicesModules,
  type SwarmServicesOpts,
  startSwarmServices,
} from '../swarm-services.ts';
import { chooseSettings, directAddress, type SwarmSettings } from '../swarm-settings.ts';
import { failureOf, nextState, type SwarmEvent, type SwarmState } from './state.ts';

const ALREADY_MEMBER =
  'This node is already part of a swarm. Use "docker swarm leave" to leave this swarm and join another one.';
const ALREADY_MANAGER =
  'This node is already part of a swarm. It is a manager, and holds the state of that swarm: "docker node ls" lists its nodes, and "shoal login ssh://USER@HOST" logs another machine in.';

/** Docker also advises a manager to leave, which may cost the swarm its quorum or its state. */
function membershipText(state: SwarmState): string {
  const failure = failureOf(state);
  if (failure !== undefined) return `This node is already part of a swarm, but has an error: ${failure}`;
  const isManager =
    state.kind === 'locked' || (state.kind === 'active' && state.services.manager.current !== undefined);
  return isManager ? ALREADY_MANAGER : ALREADY_MEMBER;
}

/** Options for starting the swarm services at init, join, restore or recovery. A plain restart needs none. */
export type ServicesStart = Partial<Pick<SwarmServicesOpts, 'remoteAddrs' | 'beginning'>>;

/** The state of this node's membership, and the steps that init, join, leave, unlock and restart share. */
export class SwarmMembership implements AsyncDisposable {
  readonly opts: DaemonOpts;
  readonly modules: SwarmServicesModules;
  readonly #changes = new Mutex();
  readonly #stopping = new AbortController();
  #state: SwarmState = { kind: 'inactive' };

  constructor(opts: DaemonOpts, modules: SwarmServicesModules) {
    this.opts = opts;
    this.modules = modules;
  }

  get state(): SwarmState {
    return this.#state;
  }

  get services(): SwarmServices | undefined {
    return this.#state.kind === 'active' ? this.#state.services : undefined;
  }

  /** Node id and role in this node's certificate; undefined if it has none. */
  get certified(): PeerIdentity | undefined {
    const { identity } = this.modules;
    return identity.joined ? identity.peer() : undefined;
  }

  /** Aborted when the daemon stops. */
  get stopping(): AbortSignal {
    return this.#stopping.signal;
  }

  /** Returns true if a node with this node's identity answers at the address. */
  async isThisNodeAt(address: HostPort): Promise<boolean> {
    const { identity } = this.modules;
    const { nodeId } = identity.peer();
    return (await nodeIdAt(address, identity.current().roots)) === nodeId;
  }

  apply(event: SwarmEvent): void {
    this.#state = nextState(this.#state, event);
  }

  /**
   * Runs one change of the membership at a time. If a change fails while the services are stopped, the state becomes
   * `error`, because nothing would start them.
   */
  change<T>(run: () => Promise<T>): Promise<T> {
    return this.#changes.run(async () => {
      try {
        return await run();
      } catch (error) {
        if (this.#state.kind === 'pending') this.apply({ kind: 'failed', error: messageOf(error) });
        throw error;
      }
    });
  }

  /**
   * Stores settings for a new swarm and calls `run`, which must start the services. A failure leaves nothing behind.
   * UNAVAILABLE if the node is in a swarm.
   */
  async enter<T>(
    requested: Addresses & Partial<Pick<JoinRequest, 'remoteAddrs'>>,
    { founding }: Pick<SwarmSettings, 'founding'>,
    run: (settings: SwarmSettings) => Promise<T>,
  ): Promise<T> {
    if (this.#state.kind !== 'inactive') throw new ShoalError('UNAVAILABLE', membershipText(this.#state));
    const { folder, machine, log } = this.modules;
    const chosen = await chooseSettings(requested, {
      advertiseAddr: this.opts.swarmDefaultAdvertiseAddr,
      ignored: bridgeAddresses(machine),
      managers: (requested.remoteAddrs ?? []).map(managerAddress),
    });
    const { advertisePort, listen, raftPort, peerPort } = chosen;
    if (advertisePort !== undefined)
      log.warn('the advertised port must be forwarded to the listen port, and the other ports unchanged', {
        advertisePort,
        listenPort: listen.port,
        otherPorts: [raftPort, peerPort],
      });
    const settings = { ...chosen, ...(founding && { founding }) };
    await folder.write(settings);
    this.apply({ kind: 'starting', settings });
    try {
      return await run(settings);
    } catch (error) {
      await this.erase();
      throw error;
    }
  }

  /** Starts the services; the state must be `pending`. */
  async start(settings: SwarmSettings, how: ServicesStart = {}): Promise<SwarmServices> {
    await using stack = new AsyncDisposableStack();
    const opts = { daemon: this.opts, settings, remoteAddrs: [], ...how };
    const modules = { ...this.modules, redirect: (addr: string) => directAddress(settings, addr) };
    const services = stack.use(await startSwarmServices(opts, modules));
    this.apply({ kind: 'started', settings: await this.#settle(settings), services });
    stack.move();
    return services;
  }

  /** Stops the services, if they run; tasks and their traffic continue. */
  async stop(): Promise<void> {
    const { services } = this;
    if (services === undefined) return;
    try {
      await services[Symbol.asyncDispose]();
    } finally {
      this.apply({ kind: 'stopped' });
    }
  }

  /** Stops the services and deletes everything that this node stored for the swarm. */
  async erase(): Promise<void> {
    await this.stop();
    await this.eraseFiles();
    this.apply({ kind: 'erased' });
  }

  /** Deletes the swarm files in an order in which a crash halfway does not make refuseMissingFile() throw. */
  async eraseFiles(): Promise<void> {
    const { folder, identity } = this.modules;
    await folder.forgetRaft();
    await identity.forget();
    await folder.forget();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('the daemon is stopping'));
    await this.change(() => this.stop());
  }

  /** Clears `founding` and `alone` on disk, so that a restart neither discards the swarm nor repeats the recovery. */
  async #settle({
    founding,
    alone,
    aloneSettings: _applied,
    ...settled
  }: SwarmSettings): Promise<SwarmSettings> {
    if (founding || alone) await this.modules.folder.write(settled);
    return settled;
  }
}
