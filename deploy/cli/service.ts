import { Command } from 'commander';
import { callApi, type Transport } from '#proto/api/client.ts';
import type { PublishedPortJson, ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import type { ServiceExplanation } from '#proto/api/services.ts';
import { invalid } from '#proto/base/errors.ts';
import { withSecondWriterAccepted } from '#proto/types/acceptance.ts';
import { type AcceptOpts, acceptOption, yesOption } from './confirm.ts';
import { clientFor, runForEachName } from './context.ts';
import type { EngineClient } from './engine-client.ts';
import { maybeAwaitCopies } from './lifecycle/stopping.ts';
import { addList, type ListOpts, printList } from './list.ts';
import { logsCommand } from './logs/logs.ts';
import { printJson } from './output.ts';
import { addServicePlan } from './plan/plan.ts';
import { followProgress } from './progress/service.ts';
import { volumeStatusOf } from './progress/volume-status.ts';
import { NO_DEADLINE, waitUntil } from './progress/wait.ts';
import { addRevisions, rollBack } from './revisions/service-revisions.ts';
import { addCreate } from './service/create.ts';
import { addExplain } from './service/explain.ts';
import { addLoad } from './service/load.ts';
import { addSchedule } from './service/schedule.ts';
import { acceptsSecondWriter } from './service/second-writer.ts';
import { addUpdate } from './service/update.ts';
import { withProjectOptions } from './stack/project-options.ts';
import { addCopy } from './task/copy.ts';
import { addExec } from './task/exec.ts';
import { addPortForward } from './task/port-forward.ts';
import { printTasks } from './tasks.ts';

/** `shoal service …`. */
export function serviceCommand(): Command {
  const service = new Command('service').enablePositionalOptions();
  addCreate(service);
  addReads(service);
  service.addCommand(logsCommand().description('The same as "shoal logs"'));
  addExec(service);
  addCopy(service);
  addPortForward(service);
  addExplain(service);
  addSchedule(service);
  addLoad(service);
  addServicePlan(service);
  addRebalance(service);
  addRevisions(service);
  addChanges(service);
  return service;
}

function addReads(service: Command): void {
  addList(service, 'ls', 'ids')
    .description('List services')
    .action(async (opts: ListOpts, command: Command) => listServices(clientFor(command), opts));
  addList(service, 'ps <service...>', 'ids')
    .description('List the tasks of services')
    .action(async (names: string[], opts: ListOpts, command: Command) => {
      const client = clientFor(command);
      // Check that the services exist: for an unknown service the task list is just empty.
      const services = await Promise.all(
        names.map((name) => callApi(client, 'GET /services/{id}', { id: name })),
      );
      await printTasks(client, { service: names }, opts);
      if (opts.quiet) return;
      const mounting = services
        .filter(({ Spec }) => 'Mounts' in Spec.TaskTemplate.ContainerSpec)
        .map(({ ID }) => ID);
      for (const line of await volumeStatusOf(client, mounting)) console.error(line);
    });
  service
    .command('inspect <service...>')
    .description('Show services as JSON')
    .action(async (names: string[], _opts: object, command: Command) => {
      printJson(
        await Promise.all(
          names.map((name) => callApi(clientFor(command), 'GET /services/{id}', { id: name })),
        ),
      );
    });
}

async function listServices(client: EngineClient, opts: ListOpts): Promise<void> {
  const services = await callApi(client, 'GET /services', { query: { status: true } });
  services.sort((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  printList(opts, services, {
    headings: ['ID', 'NAME', 'MODE', 'REPLICAS', 'IMAGE', 'PORTS'],
    row: rowOf,
    key: ({ ID }) => ID,
  });
}

function rowOf({ ID, Spec, ServiceStatus, Endpoint, Asleep, Idle }: ServiceJson): string[] {
  const note = Asleep ? 'asleep' : Idle;
  return [
    ID.slice(0, 12),
    Spec.Name,
    modeText(Spec.Mode),
    `${ServiceStatus?.RunningTasks ?? 0}/${ServiceStatus?.DesiredTasks ?? 0}${note ? ` (${note})` : ''}`,
    Spec.TaskTemplate.ContainerSpec.Image.split('@')[0] ?? '',
    (Endpoint?.Ports ?? []).map(portText).join(', '),
  ];
}

function modeText({ Global, ReplicatedJob, GlobalJob }: ServiceSpecJson['Mode']): string {
  if (GlobalJob) return 'global job';
  if (ReplicatedJob) return 'replicated job';
  return Global ? 'global' : 'replicated';
}

function portText({ PublishedPort, TargetPort, Protocol }: PublishedPortJson): string {
  return `*:${PublishedPort}->${TargetPort}/${Protocol}`;
}

/** `shoal scale` and `shoal service scale`. */
export function scaleCommand(): Command {
  return withProjectOptions(new Command('scale'))
    .argument('<service=replicas...>')
    .description('Set how many replicas services have')
    .option('-d, --detach', 'do not wait until they have converged', false)
    .addOption(yesOption())
    .addOption(acceptOption())
    .action(scale);
}

function addChanges(service: Command): void {
  service.addCommand(scaleCommand());
  addUpdate(service);
  service
    .command('rollback <service> [revision]')
    .description('Restore the spec before the last change, or a revision that "shoal service history" lists')
    .option('-d, --detach', 'do not wait until it has converged', false)
    .action(
      async (name: string, revision: string | undefined, opts: { detach: boolean }, command: Command) => {
        const client = clientFor(command);
        if (revision === undefined)
          return change(client, name, (spec) => spec, opts.detach, { rollback: 'previous' });
        await rollBack(client, name, revision, opts.detach);
      },
    );
  service
    .command('rm <service...>')
    .description('Remove services')
    .action(async (names: string[], _opts: object, command: Command) => {
      await runForEachName(names, (name) =>
        callApi(clientFor(command), 'DELETE /services/{id}', { id: name }),
      );
    });
}

/** Checks all arguments before scaling the first service. */
async function scale(
  items: readonly string[],
  opts: AcceptOpts & { detach: boolean },
  command: Command,
): Promise<void> {
  const client = clientFor(command);
  const wanted = new Map(items.map(scaleOf));
  const accepting = new Map<string, ServiceJson>();
  const scaled = new Map<ServiceJson, number>();
  for (const [name, replicas] of wanted) {
    const service = await callApi(client, 'GET /services/{id}', { id: name });
    const { Spec } = service;
    scaled.set(service, replicas);
    if (!Spec.Mode.Replicated) throw invalid(`${name}: scale can only be used with replicated mode`);
    const after = { ...Spec, Mode: { Replicated: { Replicas: replicas } } };
    if (await acceptsSecondWriter(client, service, after, opts)) accepting.set(name, service);
  }
  for (const [name, Replicas] of wanted) {
    const asked = accepting.get(name);
    const scaledSpec = (spec: ServiceSpecJson): object => ({
      ...spec,
      ...(asked && { Labels: withSecondWriterAccepted(spec.Labels) }),
      Mode: { Replicated: { Replicas } },
    });
    // A danger was accepted for the version that the question was about.
    await change(client, name, scaledSpec, opts.detach, asked && { version: asked.Version.Index });
  }
  if (!opts.detach)
    for (const [service, replicas] of scaled) await maybeAwaitCopies(client, service, replicas);
}

/** For example `web=3`. */
function scaleOf(item: string): readonly [string, number] {
  const [, name, replicas] = /^([^=]+)=(\d+)$/.exec(item) ?? [];
  if (name !== undefined) return [name, Number(replicas)];
  throw invalid(`invalid scale specifier ${JSON.stringify(item)}: expected SERVICE=REPLICAS, such as web=3`);
}

async function change(
  client: EngineClient,
  name: string,
  build: (spec: ServiceSpecJson) => object,
  detach: boolean,
  extra: { readonly rollback?: 'previous'; readonly version?: number } = {},
): Promise<void> {
  const service = await callApi(client, 'GET /services/{id}', { id: name });
  const query = { version: service.Version.Index, registryAuthFrom: 'spec', ...extra };
  const { Warnings } = await callApi(client, 'POST /services/{id}/update', {
    id: service.ID,
    query,
    body: build(service.Spec),
  });
  for (const warning of Warnings ?? []) console.error(warning);
  console.log(name);
  if (!detach) await followProgress(client, service.ID, { earlierVersion: service.Version.Index });
}

const POLL_MS = 500;

/** `shoal service rebalance`. */
function addRebalance(service: Command): void {
  service
    .command('rebalance <service>')
    .description('Move running tasks to nodes with fewer tasks of the service, a few at a time')
    .option('-d, --detach', 'do not wait until they have moved', false)
    .action(async (name: string, opts: { detach: boolean }, command: Command) => {
      const client = clientFor(command);
      const before = await explanationOf(client, name);
      await callApi(client, 'POST /shoal/services/{id}/rebalance', { id: before.ID });
      if (opts.detach) console.log(name);
      else console.log(movesBetween(before, await rebalanced(client, before)).join('\n'));
    });
}

/** Waits until the rebalancing has ended. The leader rebalances an unhealthy service only after it has recovered. */
async function rebalanced(client: EngineClient, before: ServiceExplanation): Promise<ServiceExplanation> {
  const wait = { see: `shoal service explain ${before.Name}`, deadlineMs: NO_DEADLINE, pollMs: POLL_MS };
  return await waitUntil(wait, async ({ reader }) => {
    const now = await explanationOf(reader(client), before.ID);
    if (!now.Rebalancing) return { result: now };
    const progress = `service ${now.Name}: rebalancing, ${moveLines(before, now).length} tasks have moved`;
    const avoided = (now.AvoidedNodes ?? []).map(
      (node) => `tasks have failed on node ${node}: none moves there until 5 minutes after the failure`,
    );
    return { waiting: [progress, ...avoided] };
  });
}

async function explanationOf(client: Transport, name: string): Promise<ServiceExplanation> {
  return await callApi(client, 'GET /shoal/services/{id}/explain', { id: name });
}

function movesBetween(before: ServiceExplanation, after: ServiceExplanation): string[] {
  const lines = moveLines(before, after);
  return lines.length > 0 ? lines : [`The tasks of ${after.Name} are spread as evenly as the nodes permit.`];
}

/** Returns a line for each task that has another node now. */
function moveLines(before: ServiceExplanation, after: ServiceExplanation): string[] {
  const nodes = new Map(before.Tasks.map((task) => [task.Name, task.Node]));
  const moved = after.Tasks.filter(({ Name, Node }) => nodes.has(Name) && nodes.get(Name) !== Node);
  return moved.map(
    ({ Name, Node }) => `${Name} moved from ${nodes.get(Name) ?? 'no node'} to ${Node ?? 'no node'}`,
  );
}
