import { invalid, messageOf, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import type { RelayedTask } from '#proto/gen/shoal.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import type { TaskRelay } from '#proto/http/task-relay.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import type { TaskId } from '#proto/types/ids.ts';
import type { Task } from '#proto/types/objects.ts';
import { isAskedToStop, TaskState, taskStateName } from '#proto/types/states.ts';
import { taskView } from '../../api/convert/task-view.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import type { NodeCallModules } from '../../api/node-call.ts';
import { OpenCalls } from '../../api/node-call.ts';
import { scopedView } from '../../projects/scoped-view.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { checkEntry } from '../tasks/ownership.ts';
import { passOn } from './pass-on.ts';

type Modules = NodeCallModules & Pick<ManagerApiModules, 'nodeId' | 'store'>;

/** What this manager remembers of the id of an exec or a container. */
interface Known {
  readonly taskId: TaskId;
  /** Set if the stream of an exec has broken. Its node may still say "running", which docker's client takes for status 0. */
  lost?: Error;
}

const KNOWN_MAX = 10_000;
const INSPECT = 'GET /containers/{id*}/json';

/** Returns a manager's relay. It reads the manager's own state, so that an administrator can enter tasks without a quorum. */
export function openTaskRelay(modules: Modules): TaskRelay {
  const relay = new Relay({ ...modules, calls: new OpenCalls() });
  return (route, request) => relay.answer(route, request);
}

class Relay {
  readonly #modules: Modules;
  readonly #execs = new Map<string, Known>();
  /** Clients inspect a name, and go on with the container's id. */
  readonly #containers = new Map<string, Known>();

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async answer(route: Route, request: ApiRequest): Promise<Reply | undefined> {
    const { ref, caller } = request;
    const view = scopedView(this.#modules.store.view(), caller, 'view');
    if (route.line.includes('/exec/{')) return this.#answerForExec(view, route, request);
    const byId = taskById(view, ref);
    if (byId !== undefined && route.line === INSPECT) return this.#inspectTask(view, byId, route, request);
    const task = byId ?? taskByName(view, ref) ?? (await this.#byContainer(view, ref));
    return task && this.#answerForContainer(view, task, route, request);
  }

  async #byContainer(view: StoreView, ref: string): Promise<Task | undefined> {
    const known = this.#containers.get(ref);
    const task = known ? view.tasks.get(known.taskId) : await taskByContainer(view, ref);
    if (task !== undefined) remember(this.#containers, ref, { taskId: task.id });
    return task;
  }

  async #answerForExec(view: StoreView, route: Route, request: ApiRequest): Promise<Reply | undefined> {
    const known = this.#execs.get(request.ref);
    const task = known && view.tasks.get(known.taskId);
    if (known === undefined || task === undefined) return undefined;
    remember(this.#execs, request.ref, known);
    if (known.lost !== undefined && route.line.endsWith('/json')) throw known.lost;
    return this.#send(view, task, route, request, (error) => {
      known.lost = error;
    });
  }

  async #answerForContainer(view: StoreView, task: Task, route: Route, request: ApiRequest): Promise<Reply> {
    const { container, state } = task.status;
    if (container === undefined)
      throw new ShoalError(
        'NOT_FOUND',
        `No such container: ${request.ref} (the task is ${taskStateName(state)}, and has none)`,
      );
    remember(this.#containers, container.id, { taskId: task.id });
    const reply = await this.#send(view, task, route, { ...request, ref: container.id }, () => undefined);
    const id = reply.kind === 'bytes' && route.line.endsWith('/exec') ? objectIn(reply)?.['Id'] : undefined;
    // A node must not take over the exec of another one.
    if (typeof id === 'string' && /^[0-9a-f]{64}$/.test(id) && !this.#execs.has(id))
      remember(this.#execs, id, { taskId: task.id });
    return reply;
  }

  /**
   * `docker inspect TASK` and `docker exec TASK` begin with the same request. So the answer has the fields of both the
   * container and the task, and each failure is "not found", after which `docker inspect` asks for the task.
   */
  async #inspectTask(view: StoreView, task: Task, route: Route, request: ApiRequest): Promise<Reply> {
    const reply = await this.#answerForContainer(view, task, route, request).catch((cause: unknown) =>
      Promise.reject(new ShoalError('NOT_FOUND', messageOf(cause), { cause })),
    );
    const container = reply.kind !== 'hijacked' && reply.status === 200 ? objectIn(reply) : undefined;
    return container === undefined ? reply : json({ ...container, ...taskView(view, task) });
  }

  async #send(
    view: StoreView,
    task: Task,
    { line, handle }: Route,
    request: ApiRequest,
    onLost: (error: Error) => void,
  ): Promise<Reply> {
    const project = projectOfTask(view, task);
    request.note({ object: containerNameOf(view, task), project });
    if (task.nodeId === this.#modules.nodeId) return handle(request);
    const node = task.nodeId && wholeOf(view).nodes.get(task.nodeId);
    if (!node) throw new ShoalError('NOT_FOUND', `node ${task.nodeId} of task ${task.id} has left the swarm`);
    const passage = { node, line, onLost, id: request.ref, task: admitted(view, task, project, request) };
    return passOn(passage, request, this.#modules);
  }
}

/** Returns what the node's rules need to know. Throws FORBIDDEN if the request enters a task that is outside its policy. */
function admitted(view: StoreView, task: Task, project: string, { caller, action }: ApiRequest): RelayedTask {
  const mayEnter = action === 'exec' && mayTake(caller, action, project);
  if (mayEnter && !caller.rights.isAdministrator) checkEntry(wholeOf(view), caller, task.id);
  return { id: task.id, serviceId: task.serviceId, project, mayEnter };
}

function projectOfTask(view: StoreView, { serviceId }: Task): string {
  const whole = wholeOf(view);
  const service = whole.services.get(serviceId);
  return service === undefined ? '' : projectOf(whole, 'service', service);
}

function containerNameOf(view: StoreView, { id, serviceId, specVersion, slot, nodeId }: Task): string {
  return `${view.revision(serviceId, specVersion)?.serviceName ?? serviceId}.${slot || nodeId}.${id}`;
}

function objectIn(reply: Reply): Readonly<Record<string, unknown>> | undefined {
  const relayed = reply.kind === 'bytes' ? maybeParseJson(new TextDecoder().decode(reply.body)) : undefined;
  const body = reply.kind === 'json' ? reply.body : relayed;
  return isJsonObject(body) ? body : undefined;
}

/** Forgets the entry that was not used for the longest time. */
function remember(map: Map<string, Known>, id: string, known: Known): void {
  map.delete(id);
  map.set(id, known);
  if (map.size > KNOWN_MAX) map.delete(map.keys().next().value ?? '');
}

/* Ids need the 12 characters that lists show: `docker inspect` tries every name as a container's first. */
const TASK_ID = /^[0-9a-z]{12,25}$/;
const CONTAINER_ID = /^[0-9a-f]{12,64}$/;
/** `web.1`, or `web.<node id>` for a global service; the name of a container adds the task's id. */
const TASK_NAME = /^\/?([^.]+)\.([0-9a-z]+)(?:\.([0-9a-z]{12,25}))?$/;
/** Tasks read before yielding to the event loop: a few milliseconds of work. */
const PAGE_TASKS = 2_000;

/** Returns the task with this id or prefix of it. */
function taskById(view: StoreView, ref: string): Task | undefined {
  return TASK_ID.test(ref) ? onlyOne(ref, view.tasks.byIdPrefix(ref)) : undefined;
}

/** Returns the task with this container name. For a slot, returns the task that runs, or else the last one that had a container. */
function taskByName(view: StoreView, ref: string): Task | undefined {
  const [, name = '', slot, id = ''] = TASK_NAME.exec(ref) ?? [];
  const service = view.services.byName(name);
  if (service === undefined) return undefined;
  return view.tasks
    .lazyByService(service.id)
    .filter((each) => (each.slot === 0 ? each.nodeId : String(each.slot)) === slot)
    .map(({ task }) => task)
    .filter((task) => task.id.startsWith(id))
    .sort((a, b) => rankOf(b) - rankOf(a) || b.createdAtMs - a.createdAtMs)[0];
}

function rankOf(task: Task): number {
  const { status } = task;
  if (status.container === undefined) return 0;
  if (status.state === TaskState.Running) return isAskedToStop(task) ? 3 : 4;
  return status.startedAtMs === undefined ? 1 : 2;
}

/** Returns the task whose container has this id or prefix of it. Reads all tasks: the store has no index of containers. */
async function taskByContainer(view: StoreView, ref: string): Promise<Task | undefined> {
  if (!CONTAINER_ID.test(ref)) return undefined;
  const found: Task[] = [];
  for (let page = view.tasks.pageAfter(undefined, PAGE_TASKS); page.length > 0;) {
    found.push(...page.filter(({ status }) => status.container?.id.startsWith(ref)));
    await yieldToEventLoop();
    page = view.tasks.pageAfter(page.at(-1)?.id, PAGE_TASKS);
  }
  return onlyOne(ref, found);
}

function onlyOne(ref: string, found: readonly Task[]): Task | undefined {
  if (found.length > 1) throw invalid(`Multiple IDs found with provided prefix: ${ref}`);
  return found[0];
}
