import type { Random } from '#proto/base/random.ts';
import { type NetworkEncryption, withRotatedKeys } from '#proto/types/encryption.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Network } from '#proto/types/objects.ts';
import { nodesOnNetwork } from '../orchestrator/network-tasks.ts';
import { withoutStoredFields } from '../store/unstored.ts';
import type { StoreView } from '../store/view.ts';
import { type DutyModules, runDuty } from './duty.ts';

export interface NetworkKeysModules extends DutyModules {
  /** Returns the version of the data plane that each node has applied. */
  readonly appliedVersions: () => ReadonlyMap<NodeId, number>;
  readonly random: Random;
}

/** Docker Swarm rotates keys at the same interval. */
export const ROTATION_MS = 12 * 3_600_000;

/** Rotates the keys of encrypted networks while this manager leads. Runs until the signal aborts. */
export function rotateNetworkKeys(modules: NetworkKeysModules, signal: AbortSignal): Promise<void> {
  const step = async (): Promise<void> => {
    for (const networks of dueRotations(modules)) await rotate(modules, networks);
  };
  return runDuty({ name: 'network-keys', step }, modules, signal);
}

interface EncryptedNetwork extends Network {
  readonly encryption: NetworkEncryption;
}

/** Returns the networks whose keys are old enough, and whose nodes have all applied the previous rotation. */
function dueRotations({ store, appliedVersions, clock }: NetworkKeysModules): EncryptedNetwork[][] {
  const view = store.view();
  const nowMs = clock.wallMs();
  // A rotation time in the future comes from a wrong clock, so the absolute difference counts.
  return networksByKeys(view)
    .filter(([first]) => Math.abs(nowMs - (first?.encryption.rotatedAtMs ?? nowMs)) >= ROTATION_MS)
    .filter((networks) => networks.every((network) => isApplied(view, network, appliedVersions())));
}

/** Groups the encrypted networks by their keys: all networks that the kernel encrypts share one set. */
function networksByKeys(view: StoreView): EncryptedNetwork[][] {
  const encrypted = [...view.networks.all()].filter(
    (network): network is EncryptedNetwork => network.encryption !== undefined,
  );
  return [...Map.groupBy(encrypted, ({ encryption }) => encryption.keys.at(-1)?.secret).values()];
}

/** Whether all nodes on the network have its current keys. Nodes that are down get them when they return. */
function isApplied(view: StoreView, network: Network, versions: ReadonlyMap<NodeId, number>): boolean {
  return [...nodesOnNetwork(view, network.id)].every((id) => {
    const state = view.nodes.get(id)?.status.state;
    return state === undefined || state === 'down' || (versions.get(id) ?? 0) >= network.version;
  });
}

async function rotate(
  { store, clock, random, log }: NetworkKeysModules,
  networks: readonly EncryptedNetwork[],
): Promise<void> {
  const [first] = networks;
  if (first === undefined) return;
  const encryption = withRotatedKeys(first.encryption, clock.wallMs(), random);
  await store.update({
    expects: networks.map(({ id, version }) => ({ table: 'network', id, version })),
    changes: networks.map((network) => ({
      kind: 'putNetwork',
      network: { ...withoutStoredFields(network), encryption },
    })),
  });
  log.info('rotated the keys of encrypted networks', { networks: networks.map(({ spec }) => spec.name) });
}
