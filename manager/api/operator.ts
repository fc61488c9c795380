import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import { BACKUP_TYPE, type BackupModules, backup } from './backup.ts';
import { booleanField, decodeBody, objectField } from './convert/fields.ts';
import { raftView } from './convert/raft-view.ts';
import { restoreRequest } from './convert/swarm-requests.ts';
import type { OperatorLifecycle } from './lifecycle.ts';
import { type NoManager, requireManager } from './manager.ts';
import { collectRaftReport, type RaftStatusModules } from './raft-status.ts';
import { recoveryPlan } from './recovery-plan.ts';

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
    route(
      'GET /shoal/raft',
      'view',
      (request) => raft(modules, request),
      'Returns the state of the managers, also without a quorum.',
    ),
    route(
      'GET /shoal/backup',
      'administer',
      (request) => backup(requireManager(modules), request, modules.clock),
      'Streams an unencrypted backup: a line of JSON, then the state; `?secrets=0` omits secrets.',
    ),
    route(
      'POST /shoal/restore',
      'administer',
      (request) => restore(modules, request),
      'Restores the backup in the body (`application/x-shoal-backup`); `?AdvertiseAddr=…&ListenAddr=…`.',
    ),
    route(
      'POST /shoal/rotate-key',
      'administer',
      () => rotateKey(modules),
      'Gives this manager a new data key, and answers when it is done.',
    ),
    route(
      'POST /shoal/recover',
      'administer',
      (request) => recover(modules, request),
      'Continues with this manager alone; the body is `{"DryRun": false, "Force": false}`.',
    ),
  ];
}

async function raft(modules: OperatorApiModules, { signal }: ApiRequest): Promise<Reply> {
  return json(raftView(await collectRaftReport(requireManager(modules), signal)));
}

/** Replaces the encryption key of this manager's disk state. Every manager has its own key. */
async function rotateKey(modules: OperatorApiModules): Promise<Reply> {
  const { nodeId } = requireManager(modules);
  await modules.lifecycle.rotateKey();
  return json({ NodeID: nodeId });
}

/** The body is a backup; the query contains the node's addresses, named as in POST /swarm/init. */
async function restore(
  { lifecycle }: OperatorApiModules,
  { query, headers, body }: ApiRequest,
): Promise<Reply> {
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

const recoverRequest = objectField<RecoverRequest>({
  force: ['Force', booleanField],
  dryRun: ['DryRun', booleanField],
});

/** Returns the steps taken. Throws FAILED_PRECONDITION with the reason if recovery is not advisable. */
async function recover(modules: OperatorApiModules, request: ApiRequest): Promise<Reply> {
  const { force = false, dryRun = false } = decodeBody(recoverRequest, await request.json<unknown>());
  const { refusals, steps } = recoveryPlan(await collectRaftReport(requireManager(modules), request.signal));
  if (dryRun) return json({ Refusals: refusals, Steps: steps });
  if (refusals.length > 0 && !force) throw new ShoalError('FAILED_PRECONDITION', refusals.join(' '));
  return json({ NodeID: await modules.lifecycle.recover(), Refusals: refusals, Steps: steps });
}
