import { once } from 'node:events';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { caller as callerConverter } from '#proto/convert/access/caller.ts';
import type { Api } from '#proto/http/dispatch.ts';
import { NAME_KINDS, type Ownership } from '#proto/http/ownership.ts';
import { serveConnection } from '#proto/http/server.ts';
import { relayService } from '#proto/rpc/relay.ts';
import type { CallInfo, Implementation } from '#proto/rpc/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { TASK_CALLER_PREFIX } from '#proto/types/access/caller.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { hasRole } from '#proto/types/access/rights.ts';
import { haveSameSockets, REFUSED_TO_TASKS, socketRightsOf } from '#proto/types/access/task-socket.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { sameValue } from '#proto/types/same-value.ts';
import { isTerminal } from '#proto/types/states.ts';
import { freshView } from '../../api/handlers.ts';
import { type ClusterApiModules, requireManager } from '../../api/manager.ts';
import { makerOfSocket, socketSpecOf } from '../../projects/makers.ts';
import type { StoreView } from '../../store/view.ts';
import { limitedByMaker, lossOf } from '../login/maker-rights.ts';

/* What a manager does for the routes of single nodes, and for the sockets of tasks (proto/relay.proto). */

type Modules = Pick<ClusterApiModules, 'manager' | 'clock' | 'log'>;

/** Returns the answers of this node's own manager. */
export function managerOwnership(modules: Modules): Ownership {
  // Loaded on demand, with the policy.
  const load = () => Promise.all([import('./ownership.ts'), viewOf(modules)]);
  return {
    async projectsOf(caller, kind, names) {
      const [{ visibleProjectsOf }, view] = await load();
      return visibleProjectsOf(view, caller, kind, names);
    },
    async checkEntry(caller, taskId) {
      const [{ checkEntry }, view] = await load();
      checkEntry(view, caller, taskId);
    },
  };
}

export function taskAccessService(modules: Modules): Implementation<'TaskAccess'> {
  const ownership = managerOwnership(modules);
  const callerOf = async (taskId: string, { peer, signal }: CallInfo): Promise<Caller> =>
    requireTaskCaller(await viewOf(modules, signal), { taskId, nodeId: peer?.nodeId });
  return {
    async *watch({ taskId }, call) {
      const { caller, ended } = await watchCaller(modules, taskId, call);
      yield callerConverter.toWire(caller);
      if (!ended.aborted) await once(ended, 'abort');
    },
    async findProjects({ taskId, kind: text, names }, call) {
      const kind = NAME_KINDS.find((each) => each === text);
      if (kind === undefined) throw invalid(`unknown kind of name: ${text}`);
      return { projects: [...(await ownership.projectsOf(await callerOf(taskId, call), kind, names))] };
    },
    async checkEntry({ taskId, enteredTaskId }, call) {
      await ownership.checkEntry(await callerOf(taskId, call), enteredTaskId);
      return {};
    },
  };
}

/** Serves this node's API to the sockets of tasks. A connection ends when the rights of its task change. */
export function taskRelayService(modules: Modules, started: Promise<Api>): Implementation<'ApiRelay'> {
  return relayService(async (connection, { taskId }, call) => {
    const api = await started;
    const permits: Api['permits'] = (caller, action) =>
      !REFUSED_TO_TASKS.includes(action) && api.permits(caller, action);
    const { caller, ended } = await watchCaller(modules, taskId, call);
    ended.addEventListener('abort', () => connection.destroy());
    serveConnection({ ...api, permits, caller }, connection, modules);
  });
}

/** Returns a task's caller, and a signal that aborts when that changes or the call ends. */
async function watchCaller(
  modules: Modules,
  taskId: string,
  { peer, signal }: CallInfo,
): Promise<{ readonly caller: Caller; readonly ended: AbortSignal }> {
  const { store } = requireManager(modules);
  const claim = { taskId, nodeId: peer?.nodeId };
  await viewOf(modules, signal);
  signal.throwIfAborted();
  const caller = requireTaskCaller(store.view(), claim);
  const ended = new AbortController();
  const unsubscribe = store.subscribe(() => {
    if (!sameValue(caller, taskCallerOf(store.view(), claim))) ended.abort();
  });
  ended.signal.addEventListener('abort', unsubscribe);
  signal.addEventListener('abort', () => ended.abort());
  return { caller, ended: ended.signal };
}

async function viewOf(modules: Modules, signal?: AbortSignal): Promise<StoreView> {
  return await freshView(requireManager(modules), modules.clock, signal);
}

/** A node's claim that a request comes from the socket of one of its tasks. */
export interface TaskClaim {
  readonly taskId: string;
  /** From the node's certificate. */
  readonly nodeId: string | undefined;
}

/**
 * Returns the caller of the requests on a task's socket; undefined if the task has no rights. A task that was created with
 * other labels has none: it must neither keep withdrawn rights, nor get those that are meant for its successor's image.
 */
export function taskCallerOf(view: StoreView, claim: TaskClaim): Caller | undefined {
  const socket = socketOf(view, claim);
  const rights = socket && limitedByMaker(view, socket.rights, socket.maker);
  if (socket === undefined || rights === undefined) return undefined;
  const { service, project } = socket;
  const loss = lossOf(socket.rights, rights, socket.maker);
  const caller = {
    name: TASK_CALLER_PREFIX + service,
    credential: claim.taskId,
    address: '',
    rights,
    ...loss,
  };
  return hasRole(rights, 'viewer', project) ? { ...caller, project } : caller;
}

function socketOf(view: StoreView, { taskId, nodeId }: TaskClaim) {
  const task = view.tasks.get(taskId as TaskId);
  if (task?.nodeId === undefined || task.nodeId !== nodeId || isTerminal(task.status.state)) return undefined;
  const service = view.services.get(task.serviceId);
  const revision = view.revision(task.serviceId, task.specVersion);
  if (service === undefined || service.pendingDelete || revision === undefined) return undefined;
  const project = projectOf(view, 'service', service);
  const rights = socketRightsOf(service.spec, project);
  if (rights === undefined || !haveSameSockets(revision.serviceLabels, service.spec.labels)) return undefined;
  return { service: service.spec.name, project, rights, maker: makerOfSocket(view, socketSpecOf(revision)) };
}

/** Like `taskCallerOf`; throws FORBIDDEN if the task has no rights. */
function requireTaskCaller(view: StoreView, claim: TaskClaim): Caller {
  const caller = taskCallerOf(view, claim);
  if (caller !== undefined) return caller;
  const maker = socketOf(view, claim)?.maker.name;
  const why =
    maker === undefined
      ? 'the task has ended, or the labels shoal.api… of its service have changed, which apply to new tasks'
      : `its maker ${maker} no longer has access. An administrator can run "shoal user hand-over ${maker} USER"`;
  throw new ShoalError('FORBIDDEN', `the socket of task ${claim.taskId} has no rights: ${why}`);
}
