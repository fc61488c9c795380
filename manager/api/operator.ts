import { BACKUP_TYPE } from '#proto/api/managers.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import { booleanField, decodeBody, objectField } from '#proto/api/specs/fields.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, refused } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, json } from '#proto/http/types.ts';
import type { Member } from '../consensus/consensus.ts';
import { type BackupModules, backup } from './backup.ts';
import { raftView } from './convert/raft-view.ts';
import { restoreRequest } from './convert/swarm-requests.ts';
import type { OperatorLifecycle } from './lifecycle.ts';
import { type NoManager, requireManager } from './manager.ts';
import { NOT_CAUGHT_UP } from './quorum.ts';
import type { MemberReport, RaftReport } from './raft-status.ts';
import { collectRaftReport, hasQuorumAndLeader, type RaftStatusModules } from './raft-status.ts';

export interface OperatorModules extends RaftStatusModules, BackupModules {
  readonly store: BackupModules['store'];
  readonly consensus: BackupModules['consensus'];
  readonly leadWatch: BackupModules['leadWatch'];
}

export interface OperatorApiModules {
  /** Called for each request, because a node's role can change. */
  readonly manager: () => OperatorModules | NoManager;
  readonly lifecycle: OperatorLifecycle;
  readonly clock: Pick<Clock, 'timer' | 'wallMs'>;
}

export function operatorRoutes(modules: OperatorApiModules): Route[] {
  return [
    implement('GET /shoal/openapi.json', async () =>
      json((await import('#proto/gen/openapi.json', { with: { type: 'json' } })).default),
    ),
    implement('GET /shoal/raft', (request) => raft(modules, request)),
    implement('POST /shoal/backup', (request) => backup(requireManager(modules), request, modules.clock)),
    implement('POST /shoal/restore', (request) => restore(modules, request)),
    implement('POST /shoal/rotate-key', () => rotateKey(modules)),
    implement('POST /shoal/recover', (request) => recover(modules, request)),
  ];
}

async function raft(modules: OperatorApiModules, { signal }: ApiRequest): Promise<Answer<'GET /shoal/raft'>> {
  return json(raftView(await collectRaftReport(requireManager(modules), signal)));
}

/** Replaces the encryption key of this manager's disk state. Every manager has its own key. */
async function rotateKey(modules: OperatorApiModules): Promise<Answer<'POST /shoal/rotate-key'>> {
  const { nodeId } = requireManager(modules);
  await modules.lifecycle.rotateKey();
  return json({ NodeID: nodeId });
}

/** The body is a backup; the query contains the node's addresses, named as in POST /swarm/init. */
async function restore(
  { lifecycle }: OperatorApiModules,
  { query, headers, body }: ApiRequest,
): Promise<Answer<'POST /shoal/restore'>> {
  if (headers['content-type'] !== BACKUP_TYPE) {
    throw invalid(`a backup of type ${BACKUP_TYPE} is expected`);
  }
  return json({ NodeID: await lifecycle.restore(restoreRequest(query), body) });
}

interface RecoverRequest {
  /** Recover although other managers are reachable. */
  readonly force?: boolean;
  /** Return the plan without carrying it out. */
  readonly dryRun?: boolean;
}

const recoverRequest = objectField<RecoverRequest, BodyOf<'POST /shoal/recover'>>({
  force: ['Force', booleanField],
  dryRun: ['DryRun', booleanField],
});

/** Returns the steps taken. Throws FAILED_PRECONDITION with the reason if recovery is not advisable. */
async function recover(
  modules: OperatorApiModules,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/recover'>> {
  const { force = false, dryRun = false } = decodeBody(recoverRequest, await request.json<unknown>());
  const { refusals, steps } = recoveryPlan(await collectRaftReport(requireManager(modules), request.signal));
  if (dryRun) return json({ Refusals: refusals, Steps: steps });
  if (refusals.length > 0 && !force) throw refused(refusals.join(' '));
  return json({ NodeID: await modules.lifecycle.recover(), Refusals: refusals, Steps: steps });
}

/** The steps of a recovery with one manager, and reasons against it. */
export interface RecoveryPlan {
  /** Reasons not to recover, each with an alternative. */
  readonly refusals: readonly string[];
  readonly steps: readonly string[];
}

/** Plans how the answering manager continues the cluster without the others. */
export function recoveryPlan(report: RaftReport): RecoveryPlan {
  const own = report.members.find(({ member }) => member.nodeId === report.self);
  const others = report.members.filter(({ member }) => member.nodeId !== report.self);
  return { refusals: refusals(report, others, own), steps: steps(report, others, own) };
}

function refusals(
  report: RaftReport,
  others: readonly MemberReport[],
  own: MemberReport | undefined,
): string[] {
  if (hasQuorumAndLeader(report)) {
    return [
      'This cluster has a quorum and a leader: there is nothing to recover. "shoal node demote" removes a manager.',
    ];
  }
  if (!report.listedInOwnLog) return [NOT_CAUGHT_UP];
  if (report.clockOff !== undefined) return [`The other managers are not lost: ${report.clockOff}.`];
  const answering = others.filter(({ standing }) => standing !== undefined);
  return answering.map((other) => {
    const ahead = (other.standing?.commitIndex ?? 0) - (own?.standing?.commitIndex ?? 0);
    const more =
      ahead > 0 ? `, and has ${ahead} more committed entries than this one: recover there instead` : '';
    return `Manager ${nameOf(other)} still responds${more}. Start the managers that are missing if you can; if they are lost for good, stop it first, or recover with --force, which discards its state.`;
  });
}

function steps(report: RaftReport, others: readonly MemberReport[], own: MemberReport | undefined): string[] {
  const { cluster } = report.view;
  const self = own === undefined ? report.self : nameOf(own);
  const otherNames = others.map(nameOf).join(', ') || 'none';
  return [
    `${self} continues alone with cluster ${cluster?.id ?? '(unknown)'}: its services, tasks, networks, tokens and certificates.`,
    `All of its log counts as committed (${own?.standing?.commitIndex ?? 0} entries are known to be). Changes that only other managers have are lost.`,
    `Removed from the managers: ${otherNames}. They become workers when they return, and can be promoted again.`,
    'Running tasks continue. Those of nodes that do not return are replaced once the nodes are down.',
  ];
}

function nameOf({ hostname, member }: { readonly hostname: string; readonly member: Member }): string {
  return `${hostname || member.nodeId} (${member.controlAddr})`;
}
