import { callApi } from '#proto/api/client.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { isOlder } from '#proto/types/version.ts';
import { FAILOVERS } from '#proto/types/volumes/rules.ts';
import type { EngineClient } from '../engine-client.ts';
import type { Finding } from '../findings/finding.ts';
import type { UpgradeNode } from './plan.ts';

/*
 * A daemon older than 0.6.0 does not announce its stop. After a slow or failed restart, the leader would replace its data by an
 * older copy. The cluster's delay for lost nodes prevents that, and leaders of those releases obey it too.
 */

const DELAY = INHERITED_SETTINGS.nodeLossDelayMs.label;
const FORMER = SWARM_SETTINGS.delayBeforeUpgrade.label;
/** The most that the label allows. */
const HELD = '720h';
const NONE = 'none';

type Volume = Pick<VolumeView, 'Name' | 'NodeID' | 'OnNodeLoss' | 'Labels'>;
type Node = Pick<UpgradeNode, 'id' | 'release'>;

/** Returns the volumes whose data the leader would replace if this node's daemon stayed away. */
export function volumesAtRisk({ id, release }: Node, volumes: readonly Volume[]): Volume[] {
  if (!isOlder(release, FAILOVERS.release)) return [];
  return volumes.filter(({ NodeID, OnNodeLoss = 'wait' }) => NodeID === id && OnNodeLoss !== 'wait');
}

/** A volume's own label wins over the cluster's. */
export function ownDelayRisks(nodes: readonly Node[], volumes: readonly Volume[]): Finding[] {
  return nodes
    .flatMap((node) => volumesAtRisk(node, volumes))
    .filter(({ Labels }) => DELAY in Labels)
    .map(({ Name, Labels }) => ({
      level: 'warning',
      what: `volume ${Name} loses its last writes if its node is down for ${Labels[DELAY]} during the upgrade`,
      advice: `deploy it without its label ${DELAY} first: the upgrade then holds its failover back`,
    }));
}

/** Returns the cluster's labels with or without the hold; undefined if they stay as they are. */
export function labelsWithHold(labels: LabelMap, isHeld: boolean): LabelMap | undefined {
  const { [DELAY]: delay, [FORMER]: former, ...others } = labels;
  const wasHeld = former !== undefined && delay === HELD;
  if (isHeld) return wasHeld ? undefined : { ...others, [DELAY]: HELD, [FORMER]: delay ?? NONE };
  if (former === undefined) return undefined;
  // A delay that someone has set meanwhile stays.
  const next = wasHeld ? former : (delay ?? NONE);
  return next === NONE ? others : { ...others, [DELAY]: next };
}

export async function setFailoverHold(client: EngineClient, isHeld: boolean): Promise<void> {
  const { Spec, Version } = await callApi(client, 'GET /swarm');
  const Labels = labelsWithHold(Spec.Labels ?? {}, isHeld);
  if (Labels === undefined) return;
  await callApi(client, 'POST /swarm/update', {
    query: { version: Version.Index },
    body: { ...Spec, Labels },
  });
  console.log(
    isHeld ? 'Failovers are held back until this node is ready again.' : 'Failovers are allowed again.',
  );
}
