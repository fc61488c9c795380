import { newPrivateKey, signingRequest } from '#agent/session/keys.ts';
import { readBackup } from '#manager/api/backup.ts';
import { issueCertificate, nodeIdOf, requestedKey } from '#manager/ca/issue.ts';
import { signingRoot, trustedRoots } from '#manager/ca/roots.ts';
import { machineDisk } from '#manager/consensus/log/disk.ts';
import { DEFAULT_LIMITS } from '#manager/consensus/opts.ts';
import { dumpSnapshot, dumpState } from '#manager/consensus/tools/dump-state.ts';
import { seedState } from '#manager/consensus/tools/seed-state.ts';
import { withoutRunningBackup } from '#manager/control/backup-state.ts';
import { forceNewClusterChanges, type Source } from '#manager/leader/force-new-cluster.ts';
import type { Change } from '#manager/store/changes.ts';
import { StoreMachine } from '#manager/store/machine.ts';
import type { StoreView } from '#manager/store/view.ts';
import type { Clock } from '#proto/base/clock.ts';
import { NS_PER_MS } from '#proto/base/duration.ts';
import { invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { TlsIdentity } from '#proto/rpc/types.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { Node } from '#proto/types/objects.ts';
import type { NodeAvailability } from '#proto/types/states.ts';
import { formatHostPort } from './addresses.ts';
import { controlAddrOf } from './manager.ts';
import type { SwarmSettings } from './swarm-settings.ts';

export interface RestoreOpts {
  /** Folder for the new manager's Raft state. */
  readonly stateDir: string;
  readonly settings: SwarmSettings;
  readonly availability: NodeAvailability;
  readonly source: Partial<Source>;
}

export interface RestoreModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
}

/** The identity of a node that continues a swarm from a backup, and the first changes that it writes. */
export interface Restoration {
  readonly nodeId: NodeId;
  readonly identity: TlsIdentity;
  readonly firstChanges: (view: StoreView) => readonly Change[];
}

/**
 * Writes a backup's state as the state of a new manager, which is the swarm's only one and has a new node id.
 * INVALID_ARGUMENT if the backup is damaged or incomplete.
 */
export async function restore(
  opts: RestoreOpts,
  backup: AsyncIterable<Uint8Array>,
  modules: RestoreModules,
): Promise<Restoration> {
  const key = newPrivateKey();
  const requested = await requestedKey(await signingRequest(key));
  const nodeId = nodeIdOf(requested);
  const { header, chunks } = await readBackup(backup);
  const { Index: index, Term: term, NextRaftID: raftId } = header;
  const self = { raftId, nodeId, ...addressesOf(opts.settings) };
  const seed = { stateDir: opts.stateDir, self, index, term, segmentBytes: DEFAULT_LIMITS.segmentBytes };
  await seedState(seed, chunks, { ...modules, disk: machineDisk });
  const view = await viewOf(opts.stateDir, index);
  const { cluster } = view;
  if (cluster === undefined) throw invalid('this backup contains no swarm');
  const lifetimeMs = cluster.spec.nodeCertExpiryNs / NS_PER_MS;
  const subject = { nodeId, role: 'manager', clusterId: cluster.id, lifetimeMs } as const;
  const issued = await issueCertificate(signingRoot(cluster), subject, requested, modules);
  const nowMs = Math.floor(modules.clock.wallMs());
  const node = {
    id: nodeId,
    spec: { role: 'manager', availability: opts.availability },
    role: 'manager',
    status: { state: 'unknown', sinceMs: nowMs },
    certificateExpiresAtMs: issued.expiresAtMs,
    certificateKey: issued.keyDigest,
  } as const satisfies Partial<Node>;
  const source = { stateAtMs: Date.parse(header.CreatedAt) || nowMs, ...opts.source };
  return {
    nodeId,
    identity: { certificate: issued.certificate, key, roots: trustedRoots(cluster) },
    firstChanges: (now) => {
      const { nodes, volumes, stacks, services, addressLists } = now;
      const restored = {
        nodes,
        volumes,
        stacks,
        services,
        addressLists,
        cluster: withoutRunningBackup(cluster),
      };
      return [
        ...forceNewClusterChanges(restored, { self: nodeId, nowMs, source }, modules.random),
        { kind: 'putNode', node },
      ];
    },
  };
}

function addressesOf(settings: SwarmSettings): {
  raftAddr: string;
  controlAddr: string;
} {
  return {
    raftAddr: formatHostPort({ host: settings.advertiseHost, port: settings.raftPort }),
    controlAddr: controlAddrOf(settings),
  };
}

/** Reads the written state back from disk as a manager does, before anything depends on it. */
async function viewOf(stateDir: string, index: number): Promise<StoreView> {
  const snapshot = [...dumpState(machineDisk, stateDir)].find(({ kind }) => kind === 'snapshot');
  if (snapshot?.kind !== 'snapshot') throw new ShoalError('INTERNAL', 'the restored snapshot is missing');
  const machine = new StoreMachine();
  try {
    await machine.restore(dumpSnapshot(machineDisk, stateDir, snapshot.path), index);
  } catch (error) {
    throw invalid(`this backup is incomplete: ${messageOf(error)}`, {
      cause: error,
    });
  }
  return machine.view();
}
