import type { NodeRefusals } from '#proto/api/network.ts';
import { messageOf, ShoalError } from '#proto/base/errors.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import { atPort } from '#proto/types/flows.ts';
import { isMeshNodeAddress } from '#proto/types/mesh.ts';
import type { Reach } from '#proto/types/reach.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { PortConfig, PortProtocol } from '#proto/types/specs.ts';
import {
  bindingOf,
  type InboundConnections,
  inboundConnections,
  listeningPorts,
  listeningSctpPorts,
  openSockets,
} from '../core/linux/net/procnet.ts';
import type {
  AttachmentInfo,
  AttachmentRequest,
  ContainerPort,
  EndpointConnections,
  LocalNetwork,
  NodeNetwork,
  PortBinding,
  Sandbox,
  SandboxRequest,
} from '../core/networks/node-network.ts';
import { netnsPath } from './apply.ts';
import { boundPorts } from './bound-ports.ts';
import { countByTask } from './connection-counts.ts';
import type { Resolver } from './dns/resolver.ts';
import type { FirewallWatch } from './firewall-watch.ts';
import { FlowRemover } from './flow-remover.ts';
import { causesNeededBy, concernsCluster } from './kernel/failures.ts';
import { smallUplinkMtu } from './kernel/uplink.ts';
import { isUsedByProgram } from './net-machine.ts';
import { type ChoiceFacts, chooseSandbox, withNetworkChange, withRoutes } from './plan/choose.ts';
import type { Directory } from './plan/directory.ts';
import { narrowListenersOf } from './plan/listeners.ts';
import { checkBridge } from './plan/local.ts';
import type { InstanceNames } from './plan/names.ts';
import { isApart } from './plan/reach/elements.ts';
import { meshAddressOf, RESOLVER_ADDRESS } from './plan/sandbox.ts';
import { type AttachmentRecord, isForRoutesOnly, type SandboxRecord } from './plan/sandbox-record.ts';
import { flowsToContainer, type StaleFlows } from './plan/stale-flows.ts';
import { missingText } from './plan/state/kernel-features.ts';
import { NetworkReconciler, type ReconcilerModules } from './reconciler.ts';
import { SlotHistory } from './slot-history.ts';
import { ParentDevices } from './vlan.ts';
import type { DesiredNetworkState } from './wanted.ts';
import type { WireguardTunnel } from './wireguard/tunnel.ts';

export interface LinuxNodeNetworkOpts {
  readonly names: InstanceNames;
  readonly netnsDir: string;
  /** First and last of the host ports that are assigned if a request names none. */
  readonly dynamicPorts: readonly [number, number];
  /** `off` disables the packet filter for bridged frames; `leave` keeps the setting for other programs that need it. */
  readonly bridgeNetfilter: 'off' | 'leave';
  readonly allowedPorts?: readonly string[] | undefined;
  readonly slotsFile?: string | undefined;
}

export interface LinuxNodeNetworkModules extends Omit<ReconcilerModules, 'flows'> {
  /** Runs at the end of the disposal. */
  readonly atEnd?: () => Promise<void>;
}

/** Implements the node's network with the Linux kernel. */
export class LinuxNodeNetwork implements NodeNetwork {
  readonly #opts: LinuxNodeNetworkOpts;
  readonly #modules: LinuxNodeNetworkModules;
  readonly #wanted: DesiredNetworkState;
  readonly #reconciler: NetworkReconciler;
  readonly #flows: FlowRemover;
  readonly #parents: ParentDevices;
  readonly #slots: SlotHistory;
  #resolver: Resolver | undefined;
  #firewalls: FirewallWatch | undefined;
  readonly #recovery = Promise.withResolvers<void>();
  #lastPort = 0;
  readonly wireguard: WireguardTunnel | undefined;

  constructor(opts: LinuxNodeNetworkOpts, modules: LinuxNodeNetworkModules) {
    this.#opts = opts;
    this.#modules = modules;
    this.#wanted = modules.wanted;
    this.wireguard = modules.wireguard;
    this.#flows = new FlowRemover(opts, modules);
    this.#reconciler = new NetworkReconciler(opts, { ...modules, flows: this.#flows });
    this.#parents = new ParentDevices({ mark: opts.names.table }, modules.machine);
    this.#slots = new SlotHistory(opts, modules);
  }

  /** The names that the resolver answers for: after a restart those of the saved state, until recover() is done. */
  get directory(): Directory {
    return this.#reconciler.directory;
  }

  /** Sets the resolver for containers, which is disposed of with this network. */
  setResolver(resolver: Resolver): void {
    this.#resolver = resolver;
    this.#reconciler.resolverPort = resolver.port;
  }

  /** Sets the watcher of the machine's other firewalls. It starts with recover() and is disposed of with this network. */
  setFirewallWatch(firewalls: FirewallWatch): void {
    this.#firewalls = firewalls;
  }

  hasLocal(networkId: string): boolean {
    return this.#wanted.locals.has(networkId);
  }

  mtuOfLocal(networkId: string): number | undefined {
    return this.#wanted.locals.get(networkId)?.mtu;
  }

  problems(): readonly string[] {
    return this.#firewalls?.problems ?? [];
  }

  /** Restores objects that another program changed, and retries failed changes. Called every second. */
  repair(): Promise<void> {
    return this.#reconciler.repair();
  }

  async recover(sandboxes: readonly Sandbox[]): Promise<void> {
    const { machine } = this.#modules;
    this.#wanted.keepOnly(sandboxes, (sandbox) => machine.isNamespace(sandbox.netnsPath));
    await this.#reconciler.adopt().finally(this.#recovery.resolve);
    await this.#firewalls?.start();
  }

  /** The resolver answers before recover(), and the kernel must not be changed before it is read. */
  async applyResolvedHosts(): Promise<void> {
    if (this.#reconciler.plan === undefined) await this.#recovery.promise;
    await this.#reconciler.applyUntilDone(({ causes }) => causes.includes('rules'));
  }

  async applyCluster(state: NetworkState | undefined): Promise<void> {
    this.#wanted.cluster = state;
    // Retry a new failure once, then leave it to repair(). Throw only if old rules may still send traffic to old tasks.
    const isNew = !this.#reconciler.isFailing;
    await this.#reconciler.applyUntilDone(
      (failure, attempt) =>
        failure.keepsOldRules === true || (isNew && attempt === 0 && concernsCluster(failure)),
    );
    // Wait for conntrack deletions: once the caller reports this state as applied, tasks that left load balancing stop.
    await this.#flows.idle();
  }

  async createLocal(network: LocalNetwork): Promise<void> {
    if (network.macvlan) await this.#parents.need(network.macvlan.parent);
    if (network.driver !== 'bridge') return this.#wanted.addLocal(network);
    const { missing } = await this.#modules.machine.tableSupport();
    const mtu = network.mtu ?? (await this.#defaultMtuOf(network.id));
    const { locals } = this.#wanted;
    const isNew = !locals.has(network.id);
    if (isNew) {
      // The engine keeps names unique, so a record with the same name is left over from a lost engine database.
      const former = [...locals.values()].find(({ name }) => name === network.name);
      if (former !== undefined && this.#sandboxesOn(former.id).length === 0)
        await this.removeLocal(former.id);
      checkBridge(network, { names: this.#opts.names, others: locals.values(), missing });
    }
    this.#wanted.addLocal(mtu === undefined ? network : { ...network, mtu });
    if (this.#opts.bridgeNetfilter === 'off') this.#disableBridgeFilter();
    try {
      await this.#reconciler.applyUntilDone((failure) => failure.causes.includes(`local:${network.id}`));
    } catch (error) {
      if (isNew) await this.removeLocal(network.id).catch((err: unknown) => this.#logFailedUndo(err));
      throw error;
    }
  }

  /** A bridge that has containers keeps its MTU: their open connections would lose packets of the former size. */
  async #defaultMtuOf(networkId: string): Promise<number | undefined> {
    if (this.#sandboxesOn(networkId).length > 0) return this.mtuOfLocal(networkId);
    return await smallUplinkMtu(this.#modules.machine.commands);
  }

  async removeLocal(networkId: string): Promise<void> {
    const on = this.#sandboxesOn(networkId);
    if (on.length > 0) throw hasEndpoints(this.#wanted.locals.get(networkId), networkId, on);
    const parent = this.#wanted.locals.get(networkId)?.macvlan?.parent;
    this.#wanted.removeLocal(networkId);
    await this.#reconciler.applyUntilDone((failure) => failure.causes.length === 0);
    const others = [...this.#wanted.locals.values()].map((network) => network.macvlan?.parent);
    if (parent !== undefined && !others.includes(parent)) await this.#parents.release(parent);
  }

  async openSandbox(request: SandboxRequest): Promise<Sandbox> {
    const record = chooseSandbox(request, this.#choiceFacts());
    this.#slots.noteAssigned(record);
    this.#lastPort = lastDynamic(request.ports, record.ports) ?? this.#lastPort;
    using _offered = this.#offered(request);
    try {
      await this.#applySandbox(record);
      await this.#requireBridgeTable(record);
    } catch (error) {
      await this.closeSandbox(record.containerId).catch((err: unknown) => this.#logFailedUndo(err));
      throw error;
    }
    return this.#describe(record);
  }

  /** Throws UNAVAILABLE if the kernel cannot keep the container apart on its bridge. */
  async #requireBridgeTable(record: SandboxRecord): Promise<void> {
    const locals = record.attachments.flatMap((on) => this.#wanted.locals.get(on.networkId) ?? []);
    if (!locals.some((local) => record.reach?.rules || isApart(record, local))) return;
    const missing = (await this.#modules.machine.tableSupport()).missing.filter(
      ({ name }) => name === 'bridge',
    );
    if (missing.length > 0)
      throw new ShoalError(
        'UNAVAILABLE',
        `cannot keep ${record.reach?.rules ? 'services' : 'projects'} apart on a bridge: ${missingText(missing)}`,
      );
  }

  async setReach(containerId: string, reach: Reach): Promise<void> {
    const before = this.#wanted.sandboxes.get(containerId);
    if (before === undefined || sameValue(before.reach ?? {}, reach)) return;
    const record = { ...before, reach };
    // A failure must not bring the former grants back: the record stays, and repair() tries again.
    this.#wanted.sandboxes.set(containerId, record);
    try {
      this.#wanted.saveSandbox(record);
    } finally {
      await this.#reconciler.applyUntilDone(() => false);
    }
  }

  #offered({ containerId, namespace }: SandboxRequest): Disposable | undefined {
    if (namespace === undefined) return undefined;
    const path = netnsPath(this.#opts, containerId) as string;
    return this.#modules.machine.offerNamespace(path, namespace);
  }

  async closeSandbox(containerId: string): Promise<void> {
    const record = this.#wanted.sandboxes.get(containerId);
    if (record === undefined) return;
    this.#wanted.removeSandbox(containerId);
    this.#slots.noteUsed(record);
    await this.#reconciler.applyUntilDone((failure) => failure.causes.length === 0);
    // The next container may get this address, and must not receive packets that clients still send to this one.
    if (record.ports.some((port) => port.protocol === 'udp'))
      await this.#flows.remove(this.#flowsOf(record, 'udp'));
  }

  async attach(containerId: string, attachment: AttachmentRequest): Promise<Sandbox> {
    const before = this.#sandbox(containerId);
    return await this.#extend(before, withNetworkChange(before, { add: attachment }, this.#choiceFacts()));
  }

  async admitRoutes(containerId: string, serviceId: string): Promise<Sandbox> {
    const before = this.#sandbox(containerId);
    return await this.#extend(before, withRoutes(before, serviceId, this.#choiceFacts()));
  }

  /** Changes the sandbox of a running container. After a failure it is as before. */
  async #extend(before: SandboxRecord, record: SandboxRecord): Promise<Sandbox> {
    this.#slots.noteAssigned(record);
    try {
      await this.#applySandbox(record);
    } catch (error) {
      await this.#applySandbox(before).catch((err: unknown) => this.#logFailedUndo(err));
      throw error;
    }
    return this.#describe(record);
  }

  async detach(containerId: string, networkId: string): Promise<Sandbox> {
    const before = this.#sandbox(containerId);
    if (!before.attachments.some((on) => on.networkId === networkId))
      throw new ShoalError('FORBIDDEN', `container ${containerId} is not connected to network ${networkId}`);
    const record = withNetworkChange(before, { remove: networkId }, this.#choiceFacts());
    await this.#applySandbox(record);
    return this.#describe(record);
  }

  inboundConnections(_containerId: string, pid: number, ports: readonly PortConfig[]): InboundConnections {
    if (ports.length === 0)
      return inboundConnections(pid, { tcp: listeningPorts(pid), sctp: listeningSctpPorts(pid) });
    const of = (protocol: PortProtocol): Set<number> =>
      new Set(ports.filter((port) => port.protocol === protocol).map((port) => port.targetPort));
    return inboundConnections(pid, { tcp: of('tcp'), sctp: of('sctp') });
  }

  routeConnections(containerId: string, pid: number, ports: readonly number[]): InboundConnections {
    const pool = this.#wanted.sandboxes.has(containerId) ? this.#wanted.cluster?.self.meshPool : undefined;
    const isNode = (address: string): boolean => pool === undefined || isMeshNodeAddress(pool, address);
    return inboundConnections(pid, { tcp: new Set(ports), sctp: new Set() }, isNode);
  }

  async reachListeners(containerId: string, pid: number, ports: readonly ContainerPort[]): Promise<boolean> {
    const before = this.#wanted.sandboxes.get(containerId);
    const meshAddr = before && meshAddressOf(this.#reconciler.plan?.context.mesh, before);
    if (before === undefined || meshAddr === undefined) return before?.slot === undefined;
    const bound = boundPorts(pid, ports);
    const known = before.narrowListeners ?? [];
    const found = narrowListenersOf(before, meshAddr, bound);
    if (found.length > 0) await this.#extend(before, { ...before, narrowListeners: [...known, ...found] });
    // Flows that began before the rule would stay untranslated.
    const addresses = new Set(found.filter(({ isUdp }) => isUdp).map(({ port }) => atPort(meshAddr, port)));
    if (addresses.size > 0) await this.#flows.remove([{ namespace: containerId, kind: 'udp', addresses }]);
    return bound.every(({ addresses }) => addresses.length > 0);
  }

  whyUnreachable(containerId: string, pid: number, ports: readonly number[]): string | undefined {
    const sockets = openSockets(pid, 'tcp');
    // In the host's network without a tunnel, requests go to the node's address; otherwise to an address that the program does not know.
    const sandbox = this.#wanted.sandboxes.get(containerId);
    const reached = sandbox === undefined && !this.wireguard?.address() ? ['all', 'one'] : ['all'];
    for (const port of ports) {
      const bindings = sockets.filter((one) => one.port === port).map(({ address }) => bindingOf(address));
      if (bindings.length === 0) return `nothing listens on port ${port}/tcp`;
      if (bindings.some((binding) => reached.includes(binding))) continue;
      if (sandbox?.narrowListeners?.some((each) => each.port === port && !each.isUdp)) continue;
      const where = bindings.includes('one') ? 'an address that routes do not reach' : 'localhost';
      return `port ${port}/tcp is open only at ${where}: let the program listen on 0.0.0.0`;
    }
    return undefined;
  }

  async openIngressPorts(ports: readonly number[]): Promise<void> {
    if (this.#wanted.setOpenIngressPorts(ports)) await this.#reconciler.applyUntilDone(() => false);
  }

  listens(pid: number, ports: readonly PortConfig[]): boolean {
    return boundPorts(pid, ports).every(({ addresses }) => addresses.length > 0);
  }

  async endpointConnections(serviceId: string): Promise<readonly EndpointConnections[]> {
    const { context, groups } = this.#reconciler.plan ?? {};
    const group = groups?.byService.get(serviceId);
    if (context === undefined || group === undefined) return [];
    return countByTask(group, this.#wanted.sandboxes, context, (namespace, addresses) =>
      this.#modules.machine.countConnections(netnsPath(this.#opts, namespace), addresses),
    );
  }

  refusals(): NodeRefusals {
    return this.#modules.refusals?.current() ?? { Refusals: [], DroppedAt: {} };
  }

  async forgetFlows(containerId: string, kind: 'all' | 'udp'): Promise<void> {
    const record = this.#wanted.sandboxes.get(containerId);
    if (record !== undefined) await this.#flows.remove(this.#flowsOf(record, kind));
  }

  /** Containers keep their network: the kernel needs no daemon to forward packets. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.#firewalls?.[Symbol.asyncDispose]();
    await this.#resolver?.[Symbol.asyncDispose]();
    await this.#reconciler[Symbol.asyncDispose]();
    await this.#flows.idle();
    await this.#slots[Symbol.asyncDispose]();
    this.wireguard?.[Symbol.dispose]();
    await this.#modules.proxy?.[Symbol.asyncDispose]();
    await this.#modules.machine[Symbol.asyncDispose]();
    await this.#modules.atEnd?.();
  }

  /** Applies a sandbox record and saves it. */
  async #applySandbox(record: SandboxRecord): Promise<void> {
    this.#wanted.sandboxes.set(record.containerId, record);
    const causes = causesNeededBy(record, this.#wanted.locals);
    await this.#reconciler.applyUntilDone((failure) =>
      causes.some((cause) => failure.causes.includes(cause)),
    );
    if (this.#wanted.sandboxes.get(record.containerId) === record) this.#wanted.saveSandbox(record);
  }

  #sandboxesOn(networkId: string): SandboxRecord[] {
    const sandboxes = [...this.#wanted.sandboxes.values()];
    return sandboxes.filter((one) => one.attachments.some((at) => at.networkId === networkId));
  }

  #sandbox(containerId: string): SandboxRecord {
    const record = this.#wanted.sandboxes.get(containerId);
    if (record === undefined)
      throw new ShoalError('NOT_FOUND', `container ${containerId} has no network namespace`);
    return record;
  }

  #choiceFacts(): ChoiceFacts {
    const { machine } = this.#modules;
    const { cluster, sandboxes, locals } = this.#wanted;
    return {
      ...(cluster === undefined ? {} : { cluster }),
      sandboxes,
      locals,
      isForeign: (port) => isUsedByProgram(machine, port),
      get translates() {
        return machine.translatesIpv6();
      },
      // Reading the addresses takes milliseconds on a node with many links, so it happens only if a request needs them.
      get addresses() {
        return [...machine.addresses().values()].flat();
      },
      get addresses6() {
        return machine.addresses6();
      },
      dynamicPorts: this.#opts.dynamicPorts,
      ...this.#slots.facts,
      lastPort: this.#lastPort,
    };
  }

  #describe(record: SandboxRecord): Sandbox {
    const meshAddr = meshAddressOf(this.#reconciler.plan?.context.mesh, record);
    const locals = record.attachments.map((on) => this.#wanted.locals.get(on.networkId));
    const named = locals.some((local) => local?.name !== 'bridge' && local?.driver !== 'macvlan');
    const bridged = locals.some((local) => local?.driver === 'bridge');
    return {
      containerId: record.containerId,
      netnsPath: netnsPath(this.#opts, record.containerId) as string,
      attachments: record.attachments.toSorted((a, b) => a.number - b.number).map(infoOf),
      ports: record.ports,
      ...(meshAddr === undefined ? {} : { meshAddr }),
      ...(record.routedService && meshAddr && { routedService: record.routedService }),
      ...(isForRoutesOnly(record) && { isForRoutesOnly: true }),
      ...(named || (meshAddr !== undefined && !isForRoutesOnly(record))
        ? { nameserver: RESOLVER_ADDRESS }
        : bridged
          ? { forwarder: RESOLVER_ADDRESS }
          : {}),
    };
  }

  #flowsOf(record: SandboxRecord, kind: 'all' | 'udp'): StaleFlows[] {
    const plan = this.#reconciler.plan;
    return plan === undefined ? [] : flowsToContainer(record, kind, plan.context);
  }

  #disableBridgeFilter(): void {
    try {
      this.#modules.machine.setSettings(undefined, {
        'net/bridge/bridge-nf-call-iptables': 0,
        'net/bridge/bridge-nf-call-ip6tables': 0,
      });
    } catch {
      // If these settings do not exist, br_netfilter is not loaded and the kernel does not filter bridged frames anyway.
    }
  }

  #logFailedUndo(err: unknown): void {
    this.#modules.log.warn('cannot undo a failed change, retrying with the next change', {
      err: messageOf(err),
    });
  }
}

function infoOf(on: AttachmentRecord): AttachmentInfo {
  const { networkId, gateway, mac, ipv6 } = on;
  const address = on.withoutIpv4 ? '' : on.address;
  return { networkId, address, gateway, mac, ...(ipv6 === undefined ? {} : { ipv6 }) };
}

/** Returns the last dynamically assigned host port; undefined if every request named its port. */
function lastDynamic(requested: readonly PortBinding[], chosen: readonly PortBinding[]): number | undefined {
  const free = requested.filter((port) => port.hostPort === 0);
  return chosen.filter((port) => port.hostPort !== 0 && free.some((one) => isSamePort(one, port))).at(-1)
    ?.hostPort;
}

function isSamePort(a: PortBinding, b: PortBinding): boolean {
  return a.protocol === b.protocol && a.containerPort === b.containerPort;
}

function hasEndpoints(network: LocalNetwork | undefined, id: string, on: readonly SandboxRecord[]) {
  const names = on.map((record) => record.names[0] ?? record.containerId).join(', ');
  return new ShoalError(
    'FORBIDDEN',
    `error while removing network: network ${network?.name ?? id} id ${id} has active endpoints (${names})`,
  );
}
