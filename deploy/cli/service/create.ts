import { type Command, Option } from 'commander';
import type { Json } from '#proto/api/docker.ts';
import { clientFor } from '../context.ts';
import { GivenFlags } from './options/flags.ts';
import { editedSpec, SPEC_FLAGS } from './options/table.ts';
import { NO_RESOLVE, REQUEST_FLAGS, sendSpec, waitUnlessDetached } from './requests.ts';

const MODES = {
  replicated: { Replicated: { Replicas: 1 } },
  global: { Global: {} },
  'replicated-job': { ReplicatedJob: { MaxConcurrent: 1, TotalCompletions: 1 } },
  'global-job': { GlobalJob: {} },
};

interface CreateOpts {
  readonly name?: string;
  readonly mode: keyof typeof MODES;
}

/** Adds `shoal service create`. */
export function addCreate(service: Command): void {
  const create = service
    .command('create <image> [command...]')
    .description('Create a service')
    .option('--name <name>', 'of the service (default: a random one)')
    .addOption(new Option('--mode <mode>').choices(Object.keys(MODES)).default('replicated'))
    .passThroughOptions();
  const given = new GivenFlags(create, 'create', [...REQUEST_FLAGS, ...SPEC_FLAGS]);
  create.action(async (image: string, args: string[], opts: CreateOpts) => {
    const context = { client: clientFor(create), given, command: 'create' } as const;
    const spec = await editedSpec(firstSpec(image, args, opts), context);
    const query = given.last(NO_RESOLVE) ? { resolveImage: '0' } : {};
    const { ID } = await sendSpec('POST /services/create', { query }, spec, context);
    console.log(ID);
    await waitUnlessDetached(ID, context);
  });
}

function firstSpec(Image: string, Args: readonly string[], { name, mode }: CreateOpts): Json {
  const Resources = { Limits: {}, Reservations: {} };
  return {
    Name: name,
    TaskTemplate: { ContainerSpec: { Image, Args }, Placement: {}, Resources },
    Mode: MODES[mode],
    EndpointSpec: {},
  };
}
