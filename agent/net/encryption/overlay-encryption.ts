import { messageOf } from '#proto/base/errors.ts';
import type { EncryptionMode } from '#proto/types/encryption.ts';
import { sendingKeyOf } from '#proto/types/encryption.ts';
import { carriesTraffic } from '#proto/types/wireguard.ts';
import type { NamespaceFailure } from '../apply.ts';
import { encryptedPorts, overlaysInUse, type PlanContext, planContextOf } from '../plan/context.ts';
import { routerNamespace } from '../plan/names.ts';
import { ROUTER_DEVICE } from '../plan/node.ts';
import type { PlanInput } from '../plan/plan.ts';
import type { TunnelConfig, TunnelNetwork, TunnelReply } from '../tunnel/config.ts';
import type { KernelEncryption } from './kernel-encryption.ts';
import type { TunnelProcess } from './tunnel-process.ts';

const ESP_BEHIND_NAT =
  'the network is encrypted with ESP, which does not pass NAT, and no interface has the data path address of this node: create the network again, or join with --data-path-addr';

/** Encrypts the packets of overlay networks that have encryption enabled. If encryption fails, they carry no traffic. */
export class OverlayEncryption implements AsyncDisposable {
  readonly #tunnel: TunnelProcess;
  readonly #kernel: Pick<KernelEncryption, 'apply' | 'isDamaged' | 'leave' | 'session'>;

  constructor(modules: {
    readonly tunnel: TunnelProcess;
    readonly kernel: Pick<KernelEncryption, 'apply' | 'isDamaged' | 'leave' | 'session'>;
  }) {
    this.#tunnel = modules.tunnel;
    this.#kernel = modules.kernel;
  }

  get espSession(): string {
    return this.#kernel.session;
  }

  /**
   * Installs the ESP policies and keys. Must run before the devices of a plan are created, so that no packet leaves
   * unencrypted. Returns a failure for each network that cannot be encrypted.
   */
  async prepare({ facts, cluster, sandboxes }: PlanInput): Promise<NamespaceFailure[]> {
    const owner = facts.names.insideGroup;
    if (cluster === undefined) await this.#kernel.leave(owner);
    const networks = [...overlaysInUse(cluster, sandboxes.values()).values()].filter(
      ({ encryption }) => encryption?.mode === 'esp',
    );
    const keys = networks[0]?.encryption?.keys;
    // Keep the states after the last container is gone: adding them again would restart the counter with the same key.
    if (cluster === undefined || keys === undefined) return [];
    const context = planContextOf(facts, cluster, sandboxes.values());
    const { wireguard } = cluster.self;
    if (context.mesh === undefined || wireguard?.stage === 'require') return [];
    if (facts.isBehindNat)
      return carriesTraffic(wireguard) ? [] : networks.map(({ id }) => failure(id, ESP_BEHIND_NAT));
    const { local: address, index: meshIndex, port } = context.mesh;
    const others = [...cluster.peers.values()].filter(({ nodeId }) => context.peers[nodeId] !== undefined);
    const peers = others.map(({ dataPathAddr, meshIndex: index, espSession: session }) => ({
      ...{ address: dataPathAddr, meshIndex: index },
      ...(session === undefined ? {} : { session }),
    }));
    const local = { address, meshIndex };
    const wanted = { local, peers, keys, port: encryptedPorts(port).esp, owner };
    return await this.#kernel.apply(wanted).then(
      () => [],
      (error: unknown) => networks.map(({ id }) => failure(id, messageOf(error))),
    );
  }

  /** Applies the keys and peers of a plan whose devices exist. Returns the networks that cannot be encrypted. */
  async apply(input: PlanInput, context: PlanContext): Promise<NamespaceFailure[]> {
    const config = tunnelConfigOf(input, context);
    const failures = await this.#tunnel.apply(config).then(
      (reply) => reply?.failures ?? {},
      (error: unknown) => ({ 0: messageOf(error) }),
    );
    return Object.values(context.routers).flatMap(({ id, vni }) => {
      const message = failureOf(config, failures, vni);
      return message === undefined ? [] : [failure(id, message)];
    });
  }

  /** Whether another program deleted keys or policies of the kernel. The next plan restores them. */
  async isDamaged({ names }: Pick<PlanContext, 'names'>): Promise<boolean> {
    return await this.#kernel.isDamaged(names.insideGroup);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#tunnel[Symbol.asyncDispose]();
  }
}

function failure(networkId: string, message: string): NamespaceFailure {
  return { namespace: routerNamespace(networkId), causes: [`network:${networkId}`], message };
}

function failureOf(
  { networks }: TunnelConfig,
  failures: TunnelReply['failures'],
  vni: number,
): string | undefined {
  return networks.some((network) => network.vni === vni) ? (failures[vni] ?? failures[0]) : undefined;
}

const MODE: EncryptionMode = 'userspace';

/** Returns the configuration of the tunnel process for this plan. */
export function tunnelConfigOf(
  { cluster, sandboxes }: Pick<PlanInput, 'cluster' | 'sandboxes'>,
  { mesh, routers, peers, netnsDir }: Pick<PlanContext, 'mesh' | 'routers' | 'peers' | 'netnsDir'>,
): TunnelConfig {
  if (mesh === undefined || Object.values(routers).every(({ encryption }) => encryption !== MODE))
    return { local: '', port: 0, peers: [], networks: [] };
  const networks = [...overlaysInUse(cluster, sandboxes.values())].flatMap(([id, info]): TunnelNetwork[] => {
    const { encryption, vni } = info;
    const sendingKey = encryption && sendingKeyOf(encryption);
    if (encryption?.mode !== MODE || sendingKey === undefined) return [];
    const netns = `${netnsDir}/${routerNamespace(id)}`;
    return [{ vni, netns, device: ROUTER_DEVICE, keys: encryption.keys, sendingKey: sendingKey.id }];
  });
  const others = [...(cluster?.peers.values() ?? [])].filter(({ nodeId }) => peers[nodeId] !== undefined);
  return {
    local: mesh.local,
    ...(mesh.source !== mesh.local && { source: mesh.source }),
    port: encryptedPorts(mesh.port)[MODE],
    peers: others.map(({ dataPathAddr }) => dataPathAddr).sort(),
    networks: networks.sort((a, b) => a.vni - b.vni),
  };
}
