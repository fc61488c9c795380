import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { ImageTagView } from '#proto/api/releases.ts';
import { clientFor } from '../context.ts';
import { addList, type ListOpts, printList } from '../list.ts';
import { printable } from '../printable.ts';
import { credentialsFor } from '../stack/registry-credentials.ts';
import { counted } from '../terminal.ts';

interface OutdatedOpts extends ListOpts {
  readonly all: boolean;
  readonly exitCode: boolean;
}

const EXIT_STATUS = { outdated: 2, unknown: 3 } as const;

/** `shoal image …`. */
export function imageCommand(): Command {
  const image = new Command('image');
  addList(image, 'outdated [stack]', 'names of the outdated services')
    .description(
      "List the services whose tag, or whose build's base image, has moved; by default of all stacks",
    )
    .option('-a, --all', 'also list the tags that are up to date', false)
    .option('--exit-code', 'exit with 2 if an image is outdated, else with 3 if one is unknown', false)
    .action(listOutdated);
  return image;
}

async function listOutdated(stack: string | undefined, opts: OutdatedOpts, command: Command): Promise<void> {
  const [client, query] = [clientFor(command), { stack }];
  const known = await callApi(client, 'GET /shoal/images/tags', { query });
  const { byImage, warnings } = await credentialsFor([...new Set(known.map(({ Tag }) => Tag))]);
  for (const warning of warnings) console.error(warning);
  const body = { RegistryAuth: Object.fromEntries(byImage) };
  const tags = await callApi(client, 'POST /shoal/images/check', { query, body });
  const { outdated = [], unknown = [] } = Object.groupBy(tags, ({ State }) => State);
  const listed = opts.all ? tags : [...outdated, ...unknown];
  if (opts.json || opts.quiet || listed.length > 0)
    printList(opts, opts.quiet ? outdated : listed, {
      headings: ['SERVICE', 'TAG', 'STATE'],
      row: ({ Service, Tag, IsBase, State, Reason }) => [
        Service,
        IsBase ? `${Tag} (base image)` : Tag,
        State === 'current' ? 'up to date' : [State, Reason ?? []].flat().join(': '),
      ],
      key: ({ Service }) => Service,
      json: listed,
    });
  else
    console.log(`No image is outdated: ${counted(new Set(tags.map(({ Tag }) => Tag)).size, 'tag')} checked.`);
  if (!opts.json && !opts.quiet) for (const line of commandLines(outdated)) console.log(printable(line));
  if (opts.exitCode && outdated.length + unknown.length > 0)
    process.exitCode = EXIT_STATUS[outdated.length > 0 ? 'outdated' : 'unknown'];
}

function commandLines(outdated: readonly ImageTagView[]): string[] {
  return [...Map.groupBy(outdated, ({ Stack, Service }) => Stack ?? Service)].flatMap(([name, own]) => [
    '',
    `To update ${name}:`,
    ...new Set(own.map(({ Next }) => `  ${Next}`)),
  ]);
}
