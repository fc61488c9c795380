import { isDeepStrictEqual } from 'node:util';
import { ConditionKind, type ConditionReporter } from '#proto/base/conditions.ts';
import { messageOf } from '#proto/base/errors.ts';
import { Mutex } from '#proto/base/mutex.ts';
import type { NetworkPeer } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { tunnelAddress } from '#proto/types/mesh.ts';
import { carriesTraffic, type NodeWireguard } from '#proto/types/wireguard.ts';
import { meshOf, type PlanContext, type WireguardContext } from '../plan/context.ts';
import type { PlanInput } from '../plan/plan.ts';
import { planPeers } from '../plan/wireguard/peers.ts';
import { type DeviceModules, type DeviceOpts, WireguardDevice } from './device.ts';
import { TunnelEcho } from './echo.ts';

export interface TunnelModules extends DeviceModules {
  readonly conditions: ConditionReporter;
}

interface Wanted extends WireguardContext {
  readonly pool: string;
  readonly peers: readonly NetworkPeer[];
}

/** What is known of a node that is up, since it has its current key. */
interface Contact {
  readonly key: string | undefined;
  readonly sinceMs: number;
  answeredMs?: number;
}

const CHECK_EVERY_MS = 10_000;
/** WireGuard repeats a lost handshake after 5 s. */
const HANDSHAKE_MS_MAX = 7_000;
/** Longer than the restart of a daemon, which does not answer meanwhile. */
const SILENCE_MS_MAX = 35_000;
const NAMED_MAX = 3;
/** The subject of conditions about the own device. */
const DEVICE = 'device';

/** Keeps this node's WireGuard tunnel to the other nodes, and finds out which of them it reaches. */
export class WireguardTunnel implements Disposable {
  readonly #device: WireguardDevice;
  readonly #modules: TunnelModules;
  readonly #mutex = new Mutex();
  readonly #listeners = new Set<() => void>();
  #wanted: Wanted | undefined;
  #contacts = new Map<NodeId, Contact>();
  #echo: TunnelEcho | undefined;
  /** What the device was last set to. It outlasts a failure: without a key in the report, the others would drop this node. */
  #set: Pick<NodeWireguard, 'publicKey' | 'relayed' | 'stage' | 'keyRotations'> | undefined;
  #isCurrent = false;
  #report: NodeWireguard | undefined;
  #checkedMs = Number.NEGATIVE_INFINITY;

  constructor(opts: DeviceOpts, modules: TunnelModules) {
    this.#device = new WireguardDevice(opts, modules);
    this.#modules = modules;
  }

  report(): NodeWireguard | undefined {
    return this.#report;
  }

  address(): string | undefined {
    return carriesTraffic(this.#wanted) ? this.#wanted?.address : undefined;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Creates the device before the plan refers to it. A failure becomes a condition; without the device, nothing is sent. */
  async prepare({ facts, cluster }: PlanInput): Promise<void> {
    const wireguard = meshOf(facts, cluster)?.wireguard;
    if (wireguard === undefined || this.#device.exists) return;
    this.#isCurrent = false;
    await this.#guarded(wireguard, () => this.#device.create());
  }

  /** Sets the peers of a plan that was applied. */
  async apply({ cluster }: PlanInput, { mesh, peers: chosen }: PlanContext): Promise<void> {
    if (mesh?.wireguard === undefined) return await this.#end();
    const peers = [...(cluster?.peers.values() ?? [])].filter(({ nodeId }) => nodeId in chosen);
    const wanted = { ...mesh.wireguard, pool: mesh.pool, peers };
    const isSame = this.#isCurrent && isDeepStrictEqual(wanted, this.#wanted);
    this.#wanted = wanted;
    if (!isSame) await this.#check();
  }

  /** Called every second. New and silent nodes are tried each time, the others less often. */
  async repair(): Promise<void> {
    const nowMs = this.#modules.clock.monotonicMs();
    const isSettling = [...this.#contacts.values()].some(
      ({ sinceMs, answeredMs }) => answeredMs === undefined && nowMs - sinceMs < SILENCE_MS_MAX,
    );
    if (this.#wanted && (isSettling || nowMs - this.#checkedMs >= CHECK_EVERY_MS)) await this.#check();
  }

  [Symbol.dispose](): void {
    this.#echo?.[Symbol.dispose]();
    this.#echo = undefined;
  }

  async #check(): Promise<void> {
    this.#checkedMs = this.#modules.clock.monotonicMs();
    if (this.#device.exists) await this.#guarded(this.#wanted, () => this.#setPeers());
    this.#publish();
  }

  /** A failure keeps tasks away only if they would need the tunnel. */
  async #guarded(settings: WireguardContext | undefined, work: () => Promise<void>): Promise<void> {
    try {
      await this.#mutex.run(work);
    } catch (error) {
      this.#isCurrent = false;
      const kind = carriesTraffic(settings) ? ConditionKind.NoTunnel : ConditionKind.TunnelBroken;
      this.#modules.conditions.set(kind, messageOf(error), DEVICE);
    }
  }

  #clearFailure(): void {
    for (const kind of [ConditionKind.NoTunnel, ConditionKind.TunnelBroken])
      this.#modules.conditions.clear(kind, DEVICE);
  }

  async #setPeers(): Promise<void> {
    const wanted = this.#wanted;
    if (wanted === undefined) return;
    const { clock } = this.#modules;
    const found = await this.#device.read();
    const device = await this.#device.listen(wanted, found);
    this.#followContacts(wanted, device.publicKey !== found.publicKey || device.port !== found.port);
    const old = [...this.#contacts.values()].filter(
      ({ sinceMs }) => clock.monotonicMs() - sinceMs > HANDSHAKE_MS_MAX,
    );
    const tried = new Set(old.flatMap(({ key }) => key ?? []));
    const { args, relayed } = planPeers({ ...wanted, device, tried, nowMs: clock.wallMs() });
    await this.#device.set(args);
    await this.#sendEchoes(wanted);
    const { stage, keyRotations } = wanted;
    this.#set = { publicKey: device.publicKey, relayed, stage, ...(keyRotations && { keyRotations }) };
    this.#isCurrent = true;
    this.#clearFailure();
  }

  #followContacts({ peers }: Wanted, isNewDevice: boolean): void {
    const sinceMs = this.#modules.clock.monotonicMs();
    const contactOf = ({ nodeId, wireguardKey: key }: NetworkPeer): [NodeId, Contact] => {
      const known = this.#contacts.get(nodeId);
      return [nodeId, known && known.key === key && !isNewDevice ? known : { key, sinceMs }];
    };
    this.#contacts = new Map(peers.filter(({ up }) => up).map(contactOf));
  }

  async #sendEchoes({ address, pool, peers, mtu }: Wanted): Promise<void> {
    if (this.#echo?.address !== address) this[Symbol.dispose]();
    this.#echo ??= await TunnelEcho.open(address, (from) => this.#noteAnswer(from));
    for (const { up, meshIndex } of peers) if (up) this.#echo.send(tunnelAddress(pool, meshIndex), mtu);
  }

  #noteAnswer(from: string): void {
    const { pool = '', peers = [] } = this.#wanted ?? {};
    const peer = peers.find(({ meshIndex }) => tunnelAddress(pool, meshIndex) === from);
    const contact = peer && this.#contacts.get(peer.nodeId);
    if (contact === undefined) return;
    contact.answeredMs = this.#modules.clock.monotonicMs();
    if (this.#report?.unreached.length && this.#silent(0).length === 0) this.#publish();
  }

  /** Returns the nodes that have not answered lately, among those that are known for `knownMs`. */
  #silent(knownMs: number): NetworkPeer[] {
    const nowMs = this.#modules.clock.monotonicMs();
    return (this.#wanted?.peers ?? []).filter(({ nodeId }) => {
      const { sinceMs = Infinity, answeredMs = -Infinity } = this.#contacts.get(nodeId) ?? {};
      return nowMs - sinceMs >= knownMs && nowMs - answeredMs > SILENCE_MS_MAX;
    });
  }

  #publish(): void {
    const { conditions } = this.#modules;
    const [wanted, set, broken] = [this.#wanted, this.#set, this.#silent(SILENCE_MS_MAX)];
    if (wanted && broken.length > 0) conditions.set(ConditionKind.TunnelBroken, brokenText(broken, wanted));
    else conditions.clear(ConditionKind.TunnelBroken);
    const unreached = this.#silent(0).map(({ nodeId }) => nodeId);
    const report = wanted && set && { ...set, isUserspace: this.#device.isUserspace, unreached };
    if (isDeepStrictEqual(report, this.#report)) return;
    this.#report = report;
    for (const listener of this.#listeners) listener();
  }

  async #end(): Promise<void> {
    if (this.#wanted === undefined) return;
    this.#wanted = undefined;
    this.#set = undefined;
    await this.#mutex.run(() => this.#device.removeGroup());
    this[Symbol.dispose]();
    this.#contacts.clear();
    this.#clearFailure();
    this.#publish();
  }
}

function brokenText(silent: readonly NetworkPeer[], { port, mtu }: Wanted): string {
  const addresses = silent.slice(0, NAMED_MAX).map(({ dataPathAddr }) => dataPathAddr);
  const more = silent.length > NAMED_MAX ? ` and ${silent.length - NAMED_MAX} more` : '';
  const remedy = silent.every(({ wireguardKey }) => wireguardKey === undefined)
    ? 'there is no tunnel, which needs wireguard-tools'
    : `if Shoal runs there, allow UDP port ${port} between the nodes, in the provider's firewall too`;
  return `no packet of ${mtu} bytes comes back through WireGuard from ${addresses.join(', ')}${more}: ${remedy}`;
}
