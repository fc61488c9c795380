import { InvalidArgumentError } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { parseKeyValues } from '../../context.ts';
import { parseFields } from '../../option-values.ts';
import {
  collection,
  type Edit,
  type EditContext,
  itemsOf,
  sorted,
  TASK,
  valueAt,
  withValue,
} from './edits.ts';

interface Attachment {
  readonly Target: string;
  readonly Aliases?: readonly string[];
  readonly DriverOpts?: Readonly<Record<string, string>>;
}

const PATH = `${TASK}.Networks`;

const attachments = collection(
  PATH,
  {
    name: 'network',
    what: 'a network: NAME, or name=NAME with alias and driver-opt',
    add: ['network', parseAttachment],
    remove: ['name', String],
  },
  async (before, { added, removed }, { client, command }) => {
    const gone = await Promise.all(removed.map((name) => idOf(client, name)));
    const networks = itemsOf<Attachment>(before).filter(({ Target }) => !gone.includes(Target));
    for (const attachment of added) {
      const Target = await idOf(client, attachment.Target);
      if (networks.some((other) => other.Target === Target))
        throw new ShoalError('CONFLICT', `service is already attached to network ${attachment.Target}`);
      networks.push({ ...attachment, Target });
    }
    return command === 'update' ? sorted(networks, ({ Target }) => Target) : networks;
  },
);

/** The options for networks. Old clients put networks beside the task template; they move into it. */
export const NETWORKS: Edit = {
  flags: attachments.flags,
  apply: ({ Networks, ...spec }, context) =>
    attachments.apply(withValue(spec, PATH, valueAt(spec, PATH) ?? Networks), context),
};

/** For example `name=back,alias=db,driver-opt=key=value`, or just the name. */
function parseAttachment(text: string): Attachment {
  if (!text.includes('=')) return { Target: text };
  const fields = Object.groupBy(parseFields(text), ([key]) => key.trim().toLowerCase());
  const { name, alias, 'driver-opt': options, ...others } = fields;
  const valuesOf = (group: typeof name = []): string[] => group.map(([, value]) => value.trim());
  const Target = valuesOf(name).at(-1);
  if (!Target || Object.keys(others).length > 0)
    throw new InvalidArgumentError('NAME, or name=NAME with alias and driver-opt is expected.');
  return { Target, Aliases: valuesOf(alias), DriverOpts: parseKeyValues(valuesOf(options)) };
}

async function idOf(client: EditContext['client'], name: string): Promise<string> {
  return (await callApi(client, 'GET /networks/{id}', { id: name, query: { scope: 'swarm' } })).Id;
}
