import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { TaskJson } from '#proto/api/docker.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { STACK_LABEL, shortName } from '#proto/types/stacks.ts';
import { clientFor } from '../context.ts';
import { compareNames, type ListOpts } from '../list.ts';
import { printJson } from '../output.ts';
import { outputFor } from '../terminal.ts';
import { shownTasks, taskLines } from './task-lines.ts';

export interface TasksOpts extends ListOpts {
  readonly all: boolean;
}

/** `shoal stack ps`. */
export async function listTasks(stack: string, opts: TasksOpts, command: Command): Promise<void> {
  const client = clientFor(command);
  const label = [`${STACK_LABEL}=${stack}`];
  const services = await callApi(client, 'GET /services', { query: { filters: { label } } });
  if (services.length === 0)
    throw new ShoalError(
      'NOT_FOUND',
      `stack ${stack} has no services: see "shoal stack ls", or "shoal stack status ${stack}" after a failed deployment`,
    );
  const [tasks, nodes] = await Promise.all([
    callApi(client, 'GET /tasks', { query: { filters: { label } } }),
    callApi(client, 'GET /nodes'),
  ]);
  const hostnames = new Map(nodes.map(({ ID, Description }) => [ID, Description.Hostname]));
  const nodeOf = ({ NodeID = '' }: TaskJson): string => hostnames.get(NodeID) ?? NodeID.slice(0, 12);
  const byService = Map.groupBy(shownTasks(tasks, opts.all), ({ ServiceID }) => ServiceID);
  const groups = services
    .toSorted((a, b) => compareNames(a.Spec.Name, b.Spec.Name))
    .map(({ ID, Spec, Stopped }) => ({
      isStopped: Stopped === true,
      name: shortName(stack, Spec.Name),
      tasks: (byService.get(ID) ?? []).map((task) => ({
        ...task,
        ServiceName: Spec.Name,
        NodeName: nodeOf(task),
      })),
    }));
  const shown = groups.flatMap((group) => group.tasks);
  if (opts.json) return printJson(shown);
  outputFor(opts).print(opts.quiet ? shown.map(({ ID }) => ID) : taskLines(groups, Date.now()));
}
