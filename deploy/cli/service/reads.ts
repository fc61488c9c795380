import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { PublishedPortJson, ServiceJson, ServiceSpecJson } from '#proto/api/docker.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { addList, compareNames, type ListOpts, printList } from '../list.ts';
import { printJson } from '../output.ts';
import { printTasks } from '../tasks.ts';

/** Adds `shoal service ls`, `ps` and `inspect`. */
export function addReads(service: Command): void {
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
      const { volumeStatusOf } = await import('../progress/volume-status.ts');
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
  services.sort((a, b) => compareNames(a.Spec.Name, b.Spec.Name));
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
