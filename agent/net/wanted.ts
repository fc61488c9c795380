import { invalid, ShoalError } from '#proto/base/errors.ts';
import { addressNumber, formatAddress, formatSubnet, overlaps, subnetOf } from '#proto/base/ip.ts';
import type { NetworkState } from '#proto/types/assignments.ts';
import type { LocalNetwork, Sandbox } from '../core/networks/node-network.ts';
import { isDeviceName } from '../core/networks/node-network.ts';
import type { NodeFacts } from './plan/context.ts';
import type { PlanInput } from './plan/plan.ts';
import { ingressPortsOf } from './plan/published/ingress.ts';
import type { ResolvedHosts } from './plan/rules/local.ts';
import { type SandboxRecord, sandboxRecordOf } from './plan/sandbox-record.ts';
import type { NetworkRecords } from './records.ts';

/** The wanted state of this node's network, in memory and on disk. */
export class DesiredNetworkState {
  readonly #records: NetworkRecords;
  readonly #locals: Map<string, LocalNetwork>;
  readonly sandboxes = new Map<string, SandboxRecord>();
  cluster: NetworkState | undefined;
  /** Returns the addresses that containers may reach by host names. */
  resolvedHosts: (() => ResolvedHosts) | undefined;
  /** Source address of VXLAN packets when the cluster state was last saved. */
  #dataPathAddr: string | undefined;
  #saved: NetworkState | undefined;
  #openIngressPorts: readonly number[];

  constructor(records: NetworkRecords) {
    this.#records = records;
    const recorded = records.read();
    this.cluster = recorded.cluster;
    this.#saved = recorded.cluster;
    this.#dataPathAddr = recorded.dataPathAddr;
    this.#openIngressPorts = recorded.openIngressPorts;
    this.#locals = new Map(recorded.locals.map((network) => [network.id, network]));
    for (const sandbox of recorded.sandboxes) this.sandboxes.set(sandbox.containerId, sandbox);
  }

  get locals(): ReadonlyMap<string, LocalNetwork> {
    return this.#locals;
  }

  /** The saved address, which a restarted daemon uses until it gets a new one. */
  get dataPathAddr(): string | undefined {
    return this.cluster === undefined ? undefined : this.#dataPathAddr;
  }

  /** The ports on which HAProxy listens, as long as this node is an ingress node. */
  get openIngressPorts(): readonly number[] {
    return this.#openIngressPorts.filter((port) => ingressPortsOf(this.cluster).includes(port));
  }

  /** Returns a snapshot of the wanted state. */
  input(facts: NodeFacts): PlanInput {
    return {
      facts: { ...facts, openIngressPorts: this.openIngressPorts },
      ...(this.cluster === undefined ? {} : { cluster: this.cluster }),
      sandboxes: new Map(this.sandboxes),
      locals: new Map(this.#locals),
      ...(this.resolvedHosts && { resolved: this.resolvedHosts() }),
    };
  }

  /**
   * Keeps these sandboxes and forgets all others. A missing record is rebuilt from the `Sandbox`; for a container on cluster
   * networks, only if the cluster state is known.
   */
  keepOnly(sandboxes: readonly Sandbox[], isThere: (sandbox: Sandbox) => boolean): void {
    const wanted = new Map(sandboxes.map((sandbox) => [sandbox.containerId, sandbox]));
    for (const id of [...this.sandboxes.keys()]) {
      if (wanted.has(id)) continue;
      this.sandboxes.delete(id);
      this.#records.removeSandbox(id);
    }
    for (const sandbox of sandboxes) {
      if (this.sandboxes.has(sandbox.containerId) || !isThere(sandbox)) continue;
      if (sandbox.meshAddr !== undefined && this.cluster === undefined) continue;
      this.sandboxes.set(sandbox.containerId, sandboxRecordOf(sandbox, this.cluster));
    }
  }

  /** Must run before the kernel is changed, so that a restarted daemon does not return to an older state. */
  async saveCluster({ cluster, facts }: PlanInput): Promise<void> {
    if (cluster === this.#saved && facts.dataPathAddr === this.#dataPathAddr) return;
    await this.#records.saveCluster(cluster, facts.dataPathAddr);
    this.#saved = cluster;
    this.#dataPathAddr = facts.dataPathAddr;
  }

  /** Returns whether the ports have changed. */
  setOpenIngressPorts(ports: readonly number[]): boolean {
    if (ports.join() === this.#openIngressPorts.join()) return false;
    this.#records.saveOpenIngressPorts(ports);
    this.#openIngressPorts = ports;
    return true;
  }

  saveSandbox(record: SandboxRecord): void {
    this.#records.saveSandbox(record);
  }

  removeSandbox(containerId: string): void {
    this.sandboxes.delete(containerId);
    this.#records.removeSandbox(containerId);
  }

  /** Adds or changes a local network. Throws FORBIDDEN if its subnet overlaps with that of another one. */
  addLocal(network: LocalNetwork): void {
    this.#locals.set(network.id, this.#checked(network));
    this.#records.saveLocals([...this.#locals.values()]);
  }

  removeLocal(networkId: string): void {
    this.#locals.delete(networkId);
    this.#records.saveLocals([...this.#locals.values()]);
  }

  #checked(network: LocalNetwork): LocalNetwork {
    if (network.driver !== 'bridge') return network;
    if (network.bridgeName !== undefined && !isDeviceName(network.bridgeName))
      throw invalid(`invalid name of a bridge: ${network.bridgeName}`);
    if (network.subnet === undefined && network.ipv6 === undefined)
      throw invalid(`network ${network.name} has no subnet`);
    if (network.subnet === undefined) return network;
    const subnet = subnetOf(network.subnet);
    for (const other of this.#locals.values()) {
      if (other.id === network.id || other.subnet === undefined) continue;
      if (overlaps(subnet, subnetOf(other.subnet)))
        throw new ShoalError(
          'FORBIDDEN',
          'invalid pool request: Pool overlaps with other one on this address space',
        );
    }
    if (network.unaddressed) return network;
    const gateway = addressNumber(network.gateway ?? formatAddress(subnet.first + 1));
    return { ...network, subnet: formatSubnet(subnet), gateway: formatAddress(gateway) };
  }
}
