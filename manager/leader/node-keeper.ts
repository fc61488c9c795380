import type { Consensus, Membership } from '../consensus/consensus.ts';
import { nextRebootPhase, rebootQueue } from '../orchestrator/nodes/reboot.ts';
import { nextWireguardStage } from '../orchestrator/nodes/wireguard.ts';
import { type DutyModules, runDuty } from './duty.ts';

export interface NodeKeeperModules extends DutyModules {
  readonly consensus: Pick<Consensus, 'leadership' | 'members'>;
  readonly membership: Pick<Membership, 'transferLeadership'>;
}

/** A reboot waits for tasks and for times, which cause no iteration. */
const POLL_EVERY_MS = 500;
const PAUSE_MS = 50;

/** Carries out a switch to or from WireGuard, and requested reboots, while this manager leads. */
export function keepNodes(modules: NodeKeeperModules, signal: AbortSignal): Promise<void> {
  const iterate = (): Promise<number | undefined> => runIteration(modules);
  return runDuty(
    { name: 'nodes', tables: ['node', 'cluster', 'network'], pauseMs: PAUSE_MS, iterate },
    modules,
    signal,
  );
}

async function runIteration({
  store,
  clock,
  log,
  consensus,
  membership,
}: NodeKeeperModules): Promise<number | undefined> {
  const stage = nextWireguardStage(store.view());
  if (stage !== undefined) await store.update(stage);
  const [node] = rebootQueue(store.view());
  if (node === undefined) return undefined;
  const isSelf = consensus.leadership().leader?.nodeId === node.id;
  // With two managers, the other could not lead alone.
  if (isSelf && node.reboot.step === 'leaving' && consensus.members().length > 2) {
    await membership.transferLeadership();
    return POLL_EVERY_MS;
  }
  const update = nextRebootPhase(store.view(), Math.floor(clock.wallMs()));
  if (update === undefined) return POLL_EVERY_MS;
  await store.update(update);
  const { step = 'done', error } = store.view().nodes.get(node.id)?.reboot ?? {};
  log.info('reboot of a node', { node: node.id, hostname: node.description?.hostname, step, error });
  return POLL_EVERY_MS;
}
