import { readFile } from 'node:fs/promises';
import { buffer } from 'node:stream/consumers';
import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { humanAge } from '#proto/text/age.ts';
import { clientFor, collectValues, parseKeyValues, runForEachName } from './context.ts';
import type { EngineClient } from './engine-client.ts';
import { addList, compareNames, type ListOpts, printList } from './list.ts';
import { printJson } from './output.ts';
import { followRotation } from './progress/rotation.ts';

type Kind = 'secret' | 'config';

export const secretCommand = (): Command => secretOrConfigCommand('secret');
export const configCommand = (): Command => secretOrConfigCommand('config');

function secretOrConfigCommand(kind: Kind): Command {
  const command = new Command(kind);
  addChanges(command, kind);
  addList(command, 'ls', 'ids')
    .description(`List ${kind}s`)
    .action(async (opts: ListOpts, own: Command) => list(clientFor(own), kind, opts));
  command
    .command(`inspect <${kind}...>`)
    .description(`Show ${kind}s as JSON`)
    .action(async (names: string[], _opts: object, own: Command) => {
      printJson(
        await Promise.all(names.map((name) => callApi(clientFor(own), `GET /${kind}s/{id}`, { id: name }))),
      );
    });
  command
    .command(`rm <${kind}...>`)
    .description(`Remove ${kind}s`)
    .action(async (names: string[], _opts: object, own: Command) => {
      await runForEachName(names, (name) => callApi(clientFor(own), `DELETE /${kind}s/{id}`, { id: name }));
    });
  return command;
}

function addChanges(command: Command, kind: Kind): void {
  command
    .command('create <name> <file>')
    .description(`Create a ${kind} from a file, or from standard input if the file is -`)
    .option('-l, --label <key=value>', `label of the ${kind}`, collectValues, [])
    .option('--project <name>', `the Shoal project that gets the ${kind} (default: that of your login)`)
    .action(async (name: string, file: string, opts: { label: string[]; project?: string }, own: Command) => {
      const body = { Name: name, Labels: parseKeyValues(opts.label), Data: await dataOf(file) };
      const [client, { project }] = [clientFor(own), opts];
      const { ID } = await (project === undefined
        ? callApi(client, `POST /${kind}s/create`, { body })
        : callApi(client, `POST /shoal/${kind}s`, { query: { project }, body }));
      console.log(ID);
    });
  command
    .command('rotate <name> <file>')
    .description(`Replace the data of a ${kind} and update the services that use it`)
    .option('-d, --detach', 'do not wait until the services have converged', false)
    .action(async (name: string, file: string, opts: { detach: boolean }, own: Command) => {
      const client = clientFor(own);
      const body = { Data: await dataOf(file) };
      const { Spec } = await callApi(client, `GET /${kind}s/{id}`, { id: name });
      const {
        ID,
        Services,
        Warnings = [],
      } = await callApi(client, `POST /${kind}s/{id}/rotate`, { id: name, body });
      for (const warning of Warnings) console.error(`Warning: ${warning}`);
      console.log(ID);
      if (!opts.detach) await followRotation(client, { kind, name: Spec.Name, id: ID, services: Services });
    });
}

async function dataOf(file: string): Promise<string> {
  const data = file === '-' ? await buffer(process.stdin) : await readFile(file);
  return data.toString('base64');
}

async function list(client: EngineClient, kind: Kind, opts: ListOpts): Promise<void> {
  const objects = [...(await callApi(client, `GET /${kind}s`))];
  objects.sort((a, b) => compareNames(a.Spec.Name, b.Spec.Name));
  const ago = (time: string): string => `${humanAge(Date.parse(time), Date.now())} ago`;
  printList(opts, objects, {
    headings: ['ID', 'NAME', 'CREATED', 'UPDATED'],
    row: ({ ID, Spec, CreatedAt, UpdatedAt }) => [ID, Spec.Name, ago(CreatedAt), ago(UpdatedAt)],
    key: ({ ID }) => ID,
  });
}
