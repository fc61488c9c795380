import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { type ApiRequest, json, type Reply, type Route } from '#proto/http/types.ts';
import { BACKUP_TYPE, type BackupModules, backup } from './backup.ts';
import { booleanField, decodeBody, objectField } from './convert/fields.ts';
import { raftView } from './convert/raft-view.ts';
import { restoreRequest } from './convert/swarm-requests.ts';
import type { OperatorLifecycle } from './lifecycle.ts';
import { type NoManager, refusalOf } from './manager.ts';
import { collectRaftReport, type RaftStatusModules } from './raft-status.ts';
import { recoveryPlan } from './recovery-plan.ts';

/*
 * Shoal's own API for operators under /shoal/. Documented in docs/operating.md.
 */

export interface OperatorModules extends RaftStatusModules, BackupModules {
  readonly store: BackupModules['store'];
  readonly consensus: BackupModules['consensus'];
  readonly leadWatch: BackupModules['leadWatch'];
}

export interface OperatorApiModules {
  /** Called for each request, because a node's role can change. */
  readonly manager: () => OperatorModules | NoManager;
  readonly lifecycle: OperatorLifecycle;
  readonly clock: Pick<Clock, 'wallMs'>;
}

export function operatorRoutes(modules: OperatorApiModules): Route[] {
  return [
    { method: 'GET', path: '/shoal/raft', handle: (request) => raft(modules, request) },
    {
      method: 'GET',
      path: '/shoal/backup',
      handle: (request) => backup(modulesOf(modules), request, modules.clock.wallMs()),
    },
    { method: 'POST', path: '/shoal/restore', handle: (request) => restore(modules, request) },
    { method: 'POST', path: '/shoal/rotate-key', handle: () => rotateKey(modules) },
    { method: 'POST', path: '/shoal/recover', handle: (request) => recover(modules, request) },
  ];
}

async function raft(modules: OperatorApiModules, { signal }: ApiRequest): Promise<Reply> {
  return json(raftView(await collectRaftReport(modulesOf(modules), signal)));
}

/** Replaces the encryption key of this manager's disk state. Every manager has its own key. */
async function rotateKey(modules: OperatorApiModules): Promise<Reply> {
  const { nodeId } = modulesOf(modules);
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
  const { refusals, steps } = recoveryPlan(await collectRaftReport(modulesOf(modules), request.signal));
  if (dryRun) return json({ Refusals: refusals, Steps: steps });
  if (refusals.length > 0 && !force) throw new ShoalError('FAILED_PRECONDITION', refusals.join(' '));
  return json({ NodeID: await modules.lifecycle.recover(), Refusals: refusals, Steps: steps });
}

function modulesOf({ manager }: OperatorApiModules): OperatorModules {
  const found = manager();
  if (typeof found === 'string') throw refusalOf(found);
  return found;
}
