import { type Command, Option } from 'commander';
import { clientFor, collectValues } from './context.ts';
import type { EngineClient } from './engine-client.ts';
import { parseBytes, parseCpus, parseWhole } from './option-values.ts';
import { followProgress } from './progress.ts';
import { addSettingOptions } from './service/setting-options.ts';
import { type CreateOpts, type SecretOrConfigIds, specOf } from './service-spec.ts';

const MODES = ['replicated', 'global', 'replicated-job', 'global-job'];

/** Adds `shoal service create`. */
export function addCreate(service: Command): void {
  const create = service
    .command('create <image> [command...]')
    .description('Create a service')
    .option('--name <name>', 'of the service (default: a random one)')
    .option('--replicas <count>', 'tasks to run (default: 1)', parseWhole)
    .addOption(new Option('--mode <mode>').choices(MODES).default('replicated'))
    .option('--max-concurrent <count>', 'tasks of a job to run at once (default: all)', parseWhole)
    .option('-p, --publish <port>', 'PUBLISHED:TARGET[/PROTOCOL]', collectValues, [])
    .option('--network <name>', 'network to be on', collectValues, [])
    .option('-e, --env <key=value>', 'environment variable', collectValues, [])
    .option('-l, --label <key=value>', 'label of the service', collectValues, [])
    .option('--constraint <expression>', 'where tasks may run', collectValues, [])
    .option('-d, --detach', 'do not wait until it has converged', false);
  addSettingOptions(create);
  addResources(create);
  addContainerSettings(create);
  create
    .passThroughOptions()
    .action((image: string, args: string[], opts: CreateOpts & { detach: boolean }, command: Command) =>
      createService(clientFor(command), { image, args, opts }),
    );
}

function addResources(create: Command): void {
  create
    .option('--limit-cpu <cpus>', 'CPUs that a task can use', parseCpus)
    .option('--limit-memory <size>', 'memory that a task can use', parseBytes)
    .option('--reserve-cpu <cpus>', 'CPUs that a node must have free for a task', parseCpus)
    .option('--reserve-memory <size>', 'memory that a node must have free for a task', parseBytes)
    .option('--generic-resource <kind=count>', 'other resources of its node for a task', collectValues, []);
}

function addContainerSettings(create: Command): void {
  create
    .option('--mount <fields>', 'type=TYPE,source=SOURCE,target=PATH[,OPTION…]', collectValues, [])
    .option('--secret <name>', 'secret to give to the containers', collectValues, [])
    .option('--config <name>', 'config to give to the containers', collectValues, [])
    .option('--privileged', 'give the containers all privileges and devices of their node', false)
    .option(
      '--device <path>',
      'device of the node: PATH[:PATH-IN-CONTAINER][:rwm], or a CDI name',
      collectValues,
      [],
    )
    .option('--shm-size <size>', 'size of /dev/shm', parseBytes)
    .option('--pid <mode>', 'PID namespace: host')
    .option('--ipc <mode>', 'IPC namespace: host, none, private or shareable')
    .option('--security-opt <option>', 'security option, as for docker run', collectValues, []);
}

async function createService(
  client: EngineClient,
  { image, args, opts }: { image: string; args: string[]; opts: CreateOpts & { detach: boolean } },
): Promise<void> {
  const body = specOf(image, args, opts, await secretAndConfigIds(client, opts));
  const { ID, Warnings } = await client.call<{ ID: string; Warnings: string[] | null }>(
    'POST',
    '/services/create',
    { body },
  );
  for (const warning of Warnings ?? []) console.error(warning);
  console.log(ID);
  if (!opts.detach) await followProgress(client, ID);
}

/** Services refer to secrets and configs by id and name. */
async function secretAndConfigIds(
  client: EngineClient,
  opts: Pick<CreateOpts, 'secret' | 'config'>,
): Promise<SecretOrConfigIds> {
  const ids = new Map<string, string>();
  for (const kind of ['secret', 'config'] as const) {
    if (opts[kind].length === 0) continue;
    const objects = await client.call<{ ID: string; Spec: { Name: string } }[]>('GET', `/${kind}s`);
    for (const { ID, Spec } of objects) ids.set(`${kind} ${Spec.Name}`, ID);
  }
  return (kind, name) => {
    const id = ids.get(`${kind} ${name}`);
    if (id === undefined) throw new Error(`${kind} not found: ${name}`);
    return id;
  };
}
