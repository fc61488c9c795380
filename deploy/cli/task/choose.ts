import { Option } from 'commander';
import type { EngineClient } from '../engine-client.ts';

export interface ChoiceOpts {
  readonly node?: string;
}

interface ApiTask {
  readonly ID: string;
  readonly Slot?: number;
  readonly DesiredState: string;
  readonly Status: { readonly State: string };
}

export function nodeOption(): Option {
  return new Option('--node <node>', 'choose among the tasks on this node');
}

/** Returns the id of a running task of `SERVICE[.SLOT]`: the lowest slot, and one that is being stopped only as the last choice. */
export async function chooseTask(client: EngineClient, name: string, { node }: ChoiceOpts): Promise<string> {
  const [, service, slot] = /^([^.]+)(?:\.([1-9]\d*))?$/.exec(name) ?? [];
  if (service === undefined)
    throw new Error(`invalid task ${JSON.stringify(name)}: expected SERVICE or SERVICE.SLOT, such as web.2`);
  const filters = JSON.stringify({ service: [service], ...(node !== undefined && { node: [node] }) });
  const tasks = await client.call<ApiTask[]>('GET', '/tasks', { query: { filters } });
  const isLeaving = ({ DesiredState }: ApiTask): number => Number(/^(shutdown|remove)$/.test(DesiredState));
  const [task] = tasks
    .filter(({ Slot, Status }) => Status.State === 'running' && (slot === undefined || Slot === Number(slot)))
    .sort((a, b) => isLeaving(a) - isLeaving(b) || (a.Slot ?? 0) - (b.Slot ?? 0) || a.ID.localeCompare(b.ID));
  if (task !== undefined) return task.ID;
  const where = node === undefined ? '' : ` on node ${node}`;
  throw new Error(`${name} has no running task${where}: see "shoal service ps ${service}"`);
}
