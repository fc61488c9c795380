import { Command, Option } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { NodeJson } from '#proto/api/docker.ts';
import type { DrainState } from '#proto/api/fleet.ts';
import { conditionsIn, conditionText, type NodeCondition } from '#proto/types/conditions.ts';
import { DRAIN_LABELS } from '#proto/types/drain.ts';
import { clientFor, collectValues, parseKeyValues, runForEachName } from './context.ts';
import type { EngineClient } from './engine-client.ts';
import { addServerCommands } from './fleet/node-commands.ts';
import { addList, compareNames, type ListOpts, printList } from './list.ts';
import { addNodeLoad } from './load/chart.ts';
import { availabilityOption } from './option-values.ts';
import { printJson } from './output.ts';
import { unlessNotFound } from './progress/retry.ts';
import { printTasks } from './tasks.ts';

/** `shoal node …`. */
export function nodeCommand(): Command {
  const node = new Command('node');
  addList(node, 'ls', 'ids').description('List nodes').action(listNodes);
  node
    .command('inspect <node...>')
    .description('Show nodes as JSON')
    .action(async (names: string[], _opts: object, command: Command) => {
      printJson(await Promise.all(names.map((name) => find(clientFor(command), name))));
    });
  addList(node, 'ps [node...]', 'ids')
    .description('List tasks of nodes, by default of this one')
    .action(async (names: string[], opts: ListOpts, command: Command) => {
      const client = clientFor(command);
      const nodes = await Promise.all(
        (names.length > 0 ? names : ['self']).map((name) => find(client, name)),
      );
      await printTasks(client, { node: nodes.map(({ ID }) => ID) }, opts);
    });
  addNodeLoad(node);
  addChanges(node);
  addAvailability(node);
  addServerCommands(node);
  return node;
}

function addChanges(node: Command): void {
  node
    .command('update <node>')
    .description('Change a node')
    .addOption(availabilityOption())
    .addOption(new Option('--role <role>').choices(['worker', 'manager']))
    .option('--label-add <key=value>', 'add or change a label', collectValues, [])
    .option('--label-rm <key>', 'remove a label', collectValues, [])
    .addOption(detachOption())
    .action(updateAndFollow);
  for (const [verb, role] of [
    ['promote', 'manager'],
    ['demote', 'worker'],
  ] as const) {
    node
      .command(`${verb} <node...>`)
      .description(`Make nodes ${role}s`)
      .action(async (names: string[], _opts: object, command: Command) => {
        await runForEachName(names, (name) =>
          update(clientFor(command), name, { role, labelAdd: [], labelRm: [] }),
        );
      });
  }
  node
    .command('rm <node...>')
    .description('Remove nodes from the cluster')
    .option('-f, --force', 'even if it is not down', false)
    .action(async (names: string[], opts: { force: boolean }, command: Command) => {
      const query = { force: opts.force };
      await runForEachName(names, (name) =>
        callApi(clientFor(command), 'DELETE /nodes/{id}', { id: name, query }),
      );
    });
}

function addAvailability(node: Command): void {
  const noLabels = { labelAdd: [], labelRm: [] };
  node
    .command('drain <node>')
    .description('Move tasks and volumes off a node, and give it no new ones')
    .addOption(detachOption())
    .action((name: string, { detach }: { detach: boolean }, command: Command) =>
      updateAndFollow(name, { ...noLabels, availability: 'drain', detach }, command),
    );
  node
    .command('activate <node...>')
    .alias('undrain')
    .description('Let drained or paused nodes get tasks again')
    .action((names: string[], _opts: object, command: Command) =>
      runForEachName(names, (name) =>
        update(clientFor(command), name, { ...noLabels, availability: 'active' }),
      ),
    );
}

function detachOption(): Option {
  return new Option(
    '-d, --detach',
    'do not wait for the tasks, volumes and DNS records of a drained node',
  ).default(false);
}

async function updateAndFollow(
  name: string,
  opts: UpdateOpts & { detach: boolean },
  command: Command,
): Promise<void> {
  const client = clientFor(command);
  const id = opts.availability === 'drain' && !opts.detach ? (await find(client, name)).ID : undefined;
  const volumes = id ? await (await import('./drain.ts')).volumesOn(client, id) : [];
  await update(client, name, opts);
  console.log(name);
  if (id === undefined) return;
  await (await import('./drain.ts')).followDrain(client, { id, name, volumes });
  const names = await (await import('./dns/departure.ts')).awaitLeftDns(client, id);
  if (names.length > 0) console.error(`Warning: the address of ${name} stays in DNS for ${names.join(', ')}`);
}

interface UpdateOpts {
  readonly availability?: string;
  readonly role?: string;
  readonly labelAdd: readonly string[];
  readonly labelRm: readonly string[];
}

async function update(client: EngineClient, name: string, opts: UpdateOpts): Promise<void> {
  const node = await find(client, name);
  const labels: Record<string, string> = {
    ...node.Spec.Labels,
    ...(opts.availability === 'drain' && DRAIN_LABELS),
    ...parseKeyValues(opts.labelAdd),
  };
  for (const key of opts.labelRm) delete labels[key];
  const body = {
    ...node.Spec,
    Labels: labels,
    ...(opts.availability === undefined ? {} : { Availability: opts.availability }),
    ...(opts.role === undefined ? {} : { Role: opts.role }),
  };
  await callApi(client, 'POST /nodes/{id}/update', {
    id: node.ID,
    query: { version: node.Version.Index },
    body,
  });
  const { labelWarnings } = await import('#proto/types/settings/check.ts');
  for (const warning of labelWarnings('node', labels)) console.error(warning);
}

async function find(client: EngineClient, name: string): Promise<NodeJson> {
  return callApi(client, 'GET /nodes/{id}', { id: name === 'self' ? await selfOf(client) : name });
}

async function selfOf(client: EngineClient): Promise<string> {
  const { Swarm } = await callApi(client, 'GET /info');
  return Swarm.NodeID;
}

async function listNodes(opts: ListOpts, command: Command): Promise<void> {
  const client = clientFor(command);
  const nodes = await callApi(client, 'GET /nodes');
  const self = await selfOf(client);
  nodes.sort((a, b) => compareNames(a.Description.Hostname ?? '', b.Description.Hostname ?? ''));
  const drains = opts.quiet ? undefined : await drainsOf(client, nodes);
  printList(opts, nodes, {
    headings: ['ID', 'HOSTNAME', 'STATUS', 'AVAILABILITY', 'MANAGER STATUS', 'ENGINE VERSION'],
    row: (node) => rowOf(node, self, drains?.get(node.ID)),
    key: ({ ID }) => ID,
  });
  if (opts.quiet) return;
  for (const node of nodes)
    for (const condition of conditionsOf(node))
      console.error(`WARNING: ${node.Description.Hostname} has ${conditionText(condition)}`);
}

/** A node may have been removed meanwhile, and during an upgrade the manager may not know the route. */
async function drainsOf(
  client: EngineClient,
  nodes: readonly NodeJson[],
): Promise<Map<string, DrainState | undefined>> {
  const drains = new Map<string, DrainState | undefined>();
  for (const { ID: id } of nodes.filter(({ Spec }) => Spec.Availability === 'drain'))
    drains.set(id, (await unlessNotFound(callApi(client, 'GET /shoal/nodes/{id}/drain', { id })))?.State);
  return drains;
}

function conditionsOf({ Description, Status }: NodeJson): readonly NodeCondition[] {
  return conditionsIn(Description.Engine.Labels, Status.State);
}

function rowOf(
  { ID, Description, Status, Spec, ManagerStatus }: NodeJson,
  self: string,
  drain: DrainState | undefined,
): string[] {
  const manager = ManagerStatus?.Leader ? 'Leader' : capitalized(ManagerStatus?.Reachability ?? '');
  return [
    ID === self ? `${ID} *` : ID,
    Description.Hostname ?? '',
    capitalized(Status.State),
    capitalized(drain ?? Spec.Availability),
    manager,
    Description.Engine.EngineVersion ?? '',
  ];
}

function capitalized(text: string): string {
  return text.charAt(0).toUpperCase() + text.slice(1);
}
