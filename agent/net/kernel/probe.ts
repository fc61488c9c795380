import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import { NEW_NAMESPACE, runNftScript } from '../../core/linux/net/net-program.ts';
import { type MeshContext, type PlanContext, planContextOf } from '../plan/context.ts';
import { instanceNames } from '../plan/names.ts';
import { nodeTables } from '../plan/node.ts';
import { type FeatureName, KERNEL_FEATURES, type KernelFeature } from '../plan/state/kernel-features.ts';
import { type Chain, nftErrorText, replaceTable } from '../plan/table.ts';

/** Whether the kernel and `nft` of this machine can load Shoal's tables, and which features are missing. */
export interface TableSupport {
  readonly missing: readonly KernelFeature[];
  /** The error, if the tables do not load even without their optional features. */
  readonly error?: string;
}

/** Loads an nft script, and returns the error, if any. */
export type TryScript = (script: string) => Promise<string | undefined>;

/** Returns a function that loads each script in a new network namespace, which disappears when `nft` exits. */
export function inScratchNamespace(modules: { readonly clock: Pick<Clock, 'timer'> }): TryScript {
  return (script) => runNftScript(NEW_NAMESPACE, script, [], modules);
}

/** Test-loads sample tables of a node. Only if that fails, probes the kernel's features one by one. Never rejects. */
export async function probeTables(load: TryScript): Promise<TableSupport> {
  try {
    if ((await load(sampleTables([]))) === undefined) return { missing: [] };
    const missing = await missingFeatures(load);
    const error = await load(sampleTables(missing.map(({ name }) => name)));
    return { missing, ...(error === undefined ? {} : { error: nftErrorText(error) }) };
  } catch (error) {
    return { missing: [], error: messageOf(error) };
  }
}

async function missingFeatures(load: TryScript): Promise<KernelFeature[]> {
  const missing: KernelFeature[] = [];
  for (const feature of KERNEL_FEATURES) {
    if ((await load(feature.probe)) === undefined) continue;
    // Every other probe would fail for the same reason.
    if (feature.name === 'nftables') return [feature];
    missing.push(feature);
  }
  return missing;
}

const TASKS = ['192.0.2.1', '192.0.2.2'];
const SAMPLE_CHAINS: readonly Chain[] = [
  { name: 'in_turn', to: { addresses: TASKS, port: { protocol: 'tcp', targetPort: 80 } } },
  { name: 'by_client', to: { addresses: TASKS, byClient: true } },
];

const SAMPLE_MESH: MeshContext = {
  ...{ nodeId: '', index: 1, pool: '198.18.0.0/15', address: '198.18.16.1', port: 4_789 },
  ...{ mac: '', local: '', source: '', mtu: 0 },
};

/** Returns the tables of a node that publishes services for IPv4 and IPv6. */
function sampleTables(lacks: readonly FeatureName[]): string {
  const names = instanceNames('');
  const facts = { names, netnsDir: '', ownNetns: '', resolverPort: 0, addresses: [], lanMtu: 0, lacks };
  const alone = planContextOf({ ...facts, translates: !lacks.includes('ipv6') }, undefined, []);
  const context: PlanContext = { ...alone, mesh: SAMPLE_MESH, apart: { ipv4: true, ipv6: true } };
  const { base, base6, bridgeBase } = nodeTables(context);
  return replaceTable(names.table, base, { chains: SAMPLE_CHAINS, elements: [] }, base6, bridgeBase);
}
