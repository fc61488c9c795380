import type { BackupSurveyView, FormerNodeView } from '#proto/api/managers.ts';
import { invalid } from '#proto/base/errors.ts';
import { Limiter } from '#proto/base/limiter.ts';
import { hostAndPort } from '#proto/http/hosts.ts';
import type { nodeIdAt } from '#proto/rpc/node-at.ts';
import { ACCESS_PORT_ID } from '#proto/types/access/login.ts';
import type { Node } from '#proto/types/objects.ts';
import type { StoredBackup } from '#proto/types/volumes/backups.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { meetsConstraints, parseConstraints } from '#scheduler/constraints.ts';
import { timestamp } from '../../api/convert/time.ts';
import { trustedRoots } from '../../ca/roots.ts';
import { encryptedNetworks, switchedOn } from '../../orchestrator/nodes/wireguard.ts';
import type { StoreView } from '../../store/view.ts';

const PROBES_MAX = 64;
const MANAGER_PORT = 2377;

/** Describes the cluster in the view of a backup, and tries whether its nodes still run. */
export async function surveyBackup(
  view: StoreView,
  backups: readonly StoredBackup[],
  probe: typeof nodeIdAt,
): Promise<BackupSurveyView> {
  const { cluster } = view;
  if (cluster === undefined) throw invalid('this backup contains no swarm');
  const probes = new Limiter(PROBES_MAX);
  const describe = async (node: Node): Promise<FormerNodeView> => {
    const addresses = addressesOf(node);
    const found = await probes.run(() =>
      Promise.all(addresses.map((each) => probe(each, trustedRoots(cluster)))),
    );
    return {
      ID: node.id,
      Name: node.description?.hostname ?? node.id,
      Addr: addresses[0]?.host ?? '',
      Labels: node.spec.labels ?? {},
      NamedBy: servicesNaming(node, view),
      Responds: found.some((id) => id !== undefined),
    };
  };
  const nodes = [...view.nodes.all()].sort(
    (a, b) => a.spec.role.localeCompare(b.spec.role) || a.createdAtMs - b.createdAtMs,
  );
  const volumes = [...view.volumes.all()].filter(({ data }) => data && data.state !== 'new');
  const accessPort = view.accessPorts.get(ACCESS_PORT_ID)?.port;
  // The restored cluster turns WireGuard on for encrypted networks, so its servers need the programs and the port.
  const wireguard = encryptedNetworks(view).length > 0 ? switchedOn(cluster.wireguard) : cluster.wireguard;
  return {
    Epoch: cluster.epoch,
    ...(wireguard && { TunnelPort: wireguard.port }),
    ...(accessPort && { AccessPort: accessPort }),
    Nodes: await Promise.all(nodes.map(describe)),
    Volumes: volumes.map((volume) => volumeView(volume, backups)),
  };
}

function servicesNaming(node: Node, { services }: StoreView): string[] {
  if (node.description === undefined) return [];
  const renamed = { ...node, description: { ...node.description, hostname: '' } };
  return [...services.all()].flatMap(({ spec }) => {
    const constraints = parseConstraints(spec.task.placement?.constraints ?? []);
    return meetsConstraints(node, constraints) && !meetsConstraints(renamed, constraints) ? spec.name : [];
  });
}

/** A worker may have been promoted since. With WireGuard, only managers respond outside the tunnel. */
function addressesOf({ description, manager }: Node): { readonly host: string; readonly port: number }[] {
  if (!description?.peerAddr) return [];
  const peer = hostAndPort(description.peerAddr);
  return [manager?.addr ? hostAndPort(manager.addr) : { ...peer, port: MANAGER_PORT }, peer];
}

/** The volume may have been backed up after the managers, or to another repository. */
function volumeView(
  { id, data, lastBackup }: Volume,
  backups: readonly StoredBackup[],
): BackupSurveyView['Volumes'][number] {
  const atMs = backups
    .filter(({ volume }) => volume?.name === id && volume.uid === data?.stamp.uid)
    .reduce((newest, backup) => Math.max(newest, backup.atMs), lastBackup?.atMs ?? 0);
  return { Name: id, ...(atMs > 0 && { BackupAt: timestamp(atMs) }) };
}
