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

/** Returns the id of a task of `SERVICE[.SLOT]`: running before starting before being stopped, and of these the lowest slot. */
export async function chooseTask(client: EngineClient, given: string, opts: ChoiceOpts): Promise<string> {
  const [task] = await candidatesOf(client, given, opts);
  return task.ID;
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

async function candidatesOf(
  client: EngineClient,
  given: string,
  { node, index }: ChoiceOpts,
): Promise<[TaskJson, ...TaskJson[]]> {
  const name = index ? `${given}.${index}` : given;
  const [, service, slot] = /^([^.]+)(?:\.([1-9]\d*))?$/.exec(name) ?? [];
  if (service === undefined)
    throw invalid(`invalid task ${JSON.stringify(name)}: expected SERVICE or SERVICE.SLOT, such as web.2`);
  const filters = { service: [service], ...(node !== undefined && { node: [node] }) };
  const tasks = await callApi(client, 'GET /tasks', { query: { filters } });
  const rank = ({ DesiredState, Status }: TaskJson): number =>
    /^(shutdown|remove)$/.test(DesiredState) ? STATES.length : STATES.indexOf(Status.State);
  const [first, ...others] = tasks
    .filter(
      ({ Slot, Status }) => STATES.includes(Status.State) && (slot === undefined || Slot === Number(slot)),
    )
    .sort((a, b) => rank(a) - rank(b) || (a.Slot ?? 0) - (b.Slot ?? 0) || a.ID.localeCompare(b.ID));
  if (first !== undefined) return [first, ...others];
  const { Stopped } = await callApi(client, 'GET /services/{id}', { id: service });
  if (Stopped)
    throw new ShoalError('NOT_FOUND', `service ${service} is stopped: run "shoal start ${service}"`);
  const where = node === undefined ? '' : ` on node ${node}`;
  throw new ShoalError('NOT_FOUND', `${name} has no running task${where}: see "shoal service ps ${service}"`);
}
