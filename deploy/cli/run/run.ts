import { constants } from 'node:os';
import { Command, type CommanderError, Option } from 'commander';
import { ApiError, callApi } from '#proto/api/client.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import { clientFor, collectValues, errorText } from '../context.ts';
import { type EngineClient, isUnknownRoute } from '../engine-client.ts';
import { parseVariable } from '../option-values.ts';
import { NOT_RUN, OneOffTask } from './one-off-task.ts';

interface RunOpts {
  readonly env?: readonly string[];
  readonly user?: string;
  readonly workdir?: string;
  readonly entrypoint?: string;
  readonly interactive?: boolean;
  readonly tty?: boolean;
}

const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** `shoal run`. */
export function runCommand(): Command {
  return new Command('run')
    .description("Run a command once, with a service's image, environment, networks, secrets and mounts")
    .usage('[options] <service> -- [command...]')
    .argument('<service>')
    .argument('[command...]', "default: the service's own")
    .option('-e, --env <key=value>', 'add or change an environment variable', collectValues)
    .option('-u, --user <name>', 'user[:group] of the command')
    .option('-w, --workdir <path>', 'working folder of the command')
    .option('--entrypoint <program>', "replace the service's entrypoint; empty for none")
    .addOption(new Option('-i, --interactive').hideHelp())
    .addOption(new Option('-t, --tty').hideHelp())
    .exitOverride(exitForUsage)
    .action(async (service: string, args: string[], opts: RunOpts, command: Command) => {
      try {
        checkWhole('shoal run', args, command.parent?.args ?? []);
        process.exitCode = await run(clientFor(command), service, bodyOf(args, opts));
      } catch (error) {
        console.error(errorText(error));
        process.exitCode = NOT_RUN;
      }
    });
}

/** Ends the process after the help, or after a wrong command line, with a status that is not taken for the command's. */
export function exitForUsage({ code, exitCode }: CommanderError): never {
  if (code === 'commander.unknownOption')
    console.error('If it belongs to the command, put -- before the command.');
  process.exit(exitCode === 0 ? 0 : NOT_RUN);
}

/** Throws unless the command is the end of the command line. Without `--`, commander takes the `-e` of `grep -e` as its own. */
export function checkWhole(name: string, args: readonly string[], words: readonly string[]): void {
  if (args.some((arg, at) => arg !== words.at(at - args.length)))
    throw invalid(
      `put -- before the command, and shoal's options before that: ${name} SERVICE -- ${args[0]} …`,
    );
}

function bodyOf(args: readonly string[], opts: RunOpts): object {
  if (opts.interactive || opts.tty)
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      'shoal run -i and -t: not implemented. For a command that reads input, use "shoal service exec"',
    );
  return {
    Args: args,
    Entrypoint: opts.entrypoint === undefined ? undefined : [opts.entrypoint],
    Env: opts.env?.map(parseVariable),
    User: opts.user,
    Dir: opts.workdir,
  };
}

/** Returns the exit status. The job is removed in any case, which also stops a command that still runs. */
async function run(client: EngineClient, service: string, body: object): Promise<number> {
  const interrupted = untilInterrupted();
  const task = new OneOffTask(client, await start(client, service, body));
  try {
    return await Promise.race([task.follow(), interrupted]);
  } finally {
    await task.remove().catch((error: unknown) => {
      console.error(`cannot remove the job of the command, which may still run: ${errorText(error)}`);
    });
  }
}

/** Resolves with a shell's exit status at the first signal, or when nothing reads the output. A second signal exits at once. */
function untilInterrupted(): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<number>();
  const statusOf = (signal: NodeJS.Signals): number => 128 + constants.signals[signal];
  for (const signal of STOP_SIGNALS) process.once(signal, () => resolve(statusOf(signal)));
  // The launcher's listener would exit before the command is stopped.
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners('error').on('error', () => resolve(statusOf('SIGPIPE')));
  return promise;
}

/** Returns the id of the new job. */
async function start(client: EngineClient, service: string, body: object): Promise<string> {
  try {
    const { ID, Warnings } = await callApi(client, 'POST /shoal/services/{id}/run', { id: service, body });
    for (const warning of Warnings ?? []) console.error(`WARNING: ${warning}`);
    return ID;
  } catch (error) {
    if (isUnknownRoute(error))
      throw new ShoalError(
        'NOT_IMPLEMENTED',
        'shoal run needs Shoal 0.4.0 or later on the managers: upgrade them first',
        {
          cause: error,
        },
      );
    const names = error instanceof ApiError && error.status === 404 ? await fullNames(client, service) : [];
    if (names.length === 0) throw error;
    throw invalid(`${errorText(error)}: name it with its stack, as ${names.join(' or ')}`, {
      cause: error,
    });
  }
}

/** Returns the services that have this name in the file of their stack. */
async function fullNames(client: EngineClient, name: string): Promise<string[]> {
  const services = await callApi(client, 'GET /services');
  return services.flatMap(({ Spec: { Name, Labels } }) =>
    Name === `${Labels?.[STACK_LABEL]}_${name}` ? [Name] : [],
  );
}
