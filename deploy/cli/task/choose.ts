import { Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { TaskJson } from '#proto/api/docker.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import type { EngineClient } from '../engine-client.ts';
import { parseWhole } from '../option-values.ts';

export interface ChoiceOpts {
  readonly node?: string;
  readonly index?: number;
}

export function indexOption(): Option {
  return new Option('--index <slot>', 'choose this replica, as SERVICE.SLOT does').argParser(parseWhole);
}

export function nodeOption(): Option {
  return new Option('--node <node>', 'choose among the tasks on this node');
}

/** The container of a starting task runs already while its health check, or the port of its route, is awaited. */
const STATES = ['running', 'starting'];
const ENDED = ['complete', 'failed', 'rejected', 'shutdown', 'orphaned'];

/** Returns the id of a task of `SERVICE[.SLOT]`: running before starting before being stopped, and of these the lowest slot. */
export async function chooseTask(client: EngineClient, given: string, opts: ChoiceOpts): Promise<string> {
  const [task] = await candidatesOf(client, given, opts);
  return task.ID;
}

/** A task, and the name that chooses it, such as `web.2`. */
export interface Replica {
  readonly id: string;
  readonly name: string;
}

/** Returns the running tasks of all replicas that `SERVICE[.SLOT]` names. Throws if a replica waits for its task. */
export async function chooseReplicas(
  client: EngineClient,
  given: string,
  opts: ChoiceOpts,
): Promise<Replica[]> {
  const choice = await choiceOf(client, given, opts);
  const [first, ...others] = await runningOf(client, choice);
  const running = [first, ...others.filter((task) => !isLeaving(task))];
  const keyOf = ({ Slot, NodeID }: TaskJson): string => String(Slot ?? NodeID);
  const nameOf = (task: TaskJson): string => `${choice.service}.${keyOf(task)}`;
  const keys = new Set(running.map(keyOf));
  const waiting = choice.tasks.find(
    (task) => !isLeaving(task) && !ENDED.includes(task.Status.State) && !keys.has(keyOf(task)),
  );
  if (waiting === undefined) return running.map((task) => ({ id: task.ID, name: nameOf(task) }));
  throw new ShoalError(
    'UNAVAILABLE',
    `replica ${nameOf(waiting)} has no running task: wait for it, or choose another with ${first.Slot ? '--index' : '--node'}`,
  );
}

/** The task for a connection. `followsCheck`: it was chosen because it passes its service's traffic check. */
export interface Server {
  readonly taskId: string;
  readonly followsCheck: boolean;
}

/** Like `chooseTask`, but a service's name alone leads only to a task that passes the traffic check, as in the cluster. */
export async function chooseServer(client: EngineClient, name: string, opts: ChoiceOpts): Promise<Server> {
  const tasks = await candidatesOf(client, name, opts);
  const isNamed = name.includes('.') || opts.node !== undefined;
  const followsCheck = !isNamed && tasks.some(({ GetsTraffic }) => GetsTraffic !== undefined);
  const task = tasks.find(({ GetsTraffic }) => GetsTraffic) ?? (followsCheck ? undefined : tasks[0]);
  if (task !== undefined) return { taskId: task.ID, followsCheck };
  const choice = tasks[0].Slot ? `${name}.${tasks[0].Slot}` : '--node';
  throw new ShoalError(
    'UNAVAILABLE',
    `no task of ${name} passes its traffic check: see "shoal service explain ${name}", or choose a task with ${choice}`,
  );
}

/** The tasks that a command line names, in any state. */
interface Choice {
  readonly name: string;
  readonly service: string;
  readonly node: string | undefined;
  readonly tasks: readonly TaskJson[];
}

async function candidatesOf(client: EngineClient, given: string, opts: ChoiceOpts) {
  return await runningOf(client, await choiceOf(client, given, opts));
}

async function choiceOf(client: EngineClient, given: string, { node, index }: ChoiceOpts): Promise<Choice> {
  const name = index ? `${given}.${index}` : given;
  const [, service, slot] = /^([^.]+)(?:\.([1-9]\d*))?$/.exec(name) ?? [];
  if (service === undefined)
    throw invalid(`invalid task ${JSON.stringify(name)}: expected SERVICE or SERVICE.SLOT, such as web.2`);
  const filters = { service: [service], ...(node !== undefined && { node: [node] }) };
  const all = await callApi(client, 'GET /tasks', { query: { filters } });
  return {
    name,
    service,
    node,
    tasks: all.filter(({ Slot }) => slot === undefined || Slot === Number(slot)),
  };
}

function isLeaving({ DesiredState }: TaskJson): boolean {
  return DesiredState === 'shutdown' || DesiredState === 'remove';
}

async function runningOf(
  client: EngineClient,
  { name, service, node, tasks }: Choice,
): Promise<[TaskJson, ...TaskJson[]]> {
  const rank = (task: TaskJson): number =>
    isLeaving(task) ? STATES.length : STATES.indexOf(task.Status.State);
  const [first, ...others] = tasks
    .filter(({ Status }) => STATES.includes(Status.State))
    .sort((a, b) => rank(a) - rank(b) || (a.Slot ?? 0) - (b.Slot ?? 0) || (a.ID < b.ID ? -1 : 1));
  if (first !== undefined) return [first, ...others];
  const { Stopped } = await callApi(client, 'GET /services/{id}', { id: service });
  if (Stopped)
    throw new ShoalError('NOT_FOUND', `service ${service} is stopped: run "shoal start ${service}"`);
  const where = node === undefined ? '' : ` on node ${node}`;
  throw new ShoalError('NOT_FOUND', `${name} has no running task${where}: see "shoal service ps ${service}"`);
}
