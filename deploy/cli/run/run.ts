import { once } from 'node:events';
import { fstatSync } from 'node:fs';
import { Command, type ParseOptionsResult } from 'commander';
import { ApiError, callApi, type Loose, type ReplyOf } from '#proto/api/client.ts';
import type { RunJson } from '#proto/api/services.ts';
import { refused } from '#proto/base/errors.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { shortName, stackOf } from '#proto/types/stacks.ts';
import { acceptOption, askAboutDangers, mayAsk } from '../confirm.ts';
import { clientFor, collectValues } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import { parseVariable } from '../option-values.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { exitForUsage, NOT_RUN, statusAfterWrite, statusOf } from './exit-status.ts';
import { OneOffTask } from './one-off-task.ts';

interface RunOpts {
  readonly env?: readonly string[];
  readonly user?: string;
  readonly workdir?: string;
  readonly entrypoint?: string;
  readonly interactive?: boolean;
  readonly tty?: boolean;
  readonly accept?: readonly string[];
}

const RUN = 'POST /shoal/services/{id}/run';
const STOP_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;

/** Takes its own options before and after the service. From the command's first word on, all words belong to the command. */
class RunCommand extends Command {
  override parseOptions(words: string[]): ParseOptionsResult {
    const first = super.parseOptions(words);
    const [service, ...rest] = first.operands;
    if (service === undefined || words.at(-first.operands.length - 1) === '--') return first;
    const { operands, unknown } = super.parseOptions(rest);
    return { operands: [service, ...operands], unknown: [...first.unknown, ...unknown] };
  }
}

/** `shoal run`. */
export function runCommand(): Command {
  const definition = new RunCommand('run')
    .passThroughOptions()
    .argument('<service>')
    .argument('[command...]', "default: the service's own")
    .option('-e, --env <key=value>', 'add or change an environment variable', collectValues)
    .option('-u, --user <name>', 'user[:group] of the command')
    .option('-w, --workdir <path>', 'working directory of the command')
    .option('--entrypoint <program>', "replace the service's entrypoint; empty for none")
    .option('-i, --interactive', 'pass the input to the command (default)')
    .option('--no-interactive', 'give the command no input')
    .option('-t, --tty', 'give the command a terminal (default if input and output are one)')
    .option('-T, --no-tty', 'give the command no terminal')
    .option('--rm', 'remove the task afterwards (default)')
    .addOption(acceptOption());
  // In `docker compose run`, -p publishes a port.
  return withProjectOptions(definition, ['-p', '-f'])
    .exitOverride(exitForUsage)
    .action(async (service: string, args: string[], opts: RunOpts, command: Command) => {
      try {
        process.exitCode = await run(
          clientFor(command),
          service,
          bodyOf(args, opts),
          opts.interactive !== false,
        );
      } catch (error) {
        console.error(errorText(error));
        process.exitCode = NOT_RUN;
      }
    });
}

function bodyOf(args: readonly string[], opts: RunOpts): Loose<RunJson> {
  const { stdin, stdout } = process;
  const { interactive = true, tty: Tty = interactive && stdin.isTTY && stdout.isTTY } = opts;
  if (Tty && interactive && !stdin.isTTY)
    throw refused('the input is no terminal: leave out -t, or add --no-interactive');
  const input = fstatSync(0);
  const isRequired = opts.interactive || opts.tty || (interactive && input.isFile() && input.size > 0);
  const mayCome = interactive && (stdin.isTTY || input.isFIFO() || input.isSocket());
  return {
    Input: isRequired ? 'required' : mayCome ? 'optional' : undefined,
    Tty,
    Args: args,
    Entrypoint: opts.entrypoint === undefined ? undefined : [opts.entrypoint],
    Env: opts.env?.map(parseVariable),
    User: opts.user,
    Dir: opts.workdir,
    Accept: opts.accept,
  };
}

/** Returns the exit status. The job is removed in any case, which also stops a command that still runs. */
async function run(
  client: EngineClient,
  service: string,
  body: Loose<RunJson>,
  interactive: boolean,
): Promise<number> {
  const interrupted = untilInterrupted();
  const { ID, AwaitsAttach, Warnings } = await create(client, service, body);
  for (const warning of Warnings ?? []) console.error(`WARNING: ${warning}`);
  const task = new OneOffTask(client, ID);
  try {
    if (AwaitsAttach)
      return await Promise.race([task.follow({ Tty: body.Tty === true, interactive }), interrupted]);
    return await Promise.race([
      task.follow(),
      interrupted,
      ...(body.Input && !process.stdin.isTTY ? [untilInput()] : []),
    ]);
  } finally {
    if (process.stdin.isTTY) process.stdin.setRawMode(false);
    process.stdin.destroy();
    await task.remove().catch((error: unknown) => {
      console.error(`cannot remove the job of the command, which may still run: ${errorText(error)}`);
    });
  }
}

/** Creates the job. The managers respond with 409 to the danger of a second writer, about which a terminal asks. */
async function create(client: EngineClient, id: string, body: Loose<RunJson>): Promise<ReplyOf<typeof RUN>> {
  try {
    return await callApi(client, RUN, { id, body });
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 409) || !mayAsk({})) throw error;
    console.error(errorText(error));
    const { ID, Spec } = await callApi(client, 'GET /services/{id}', { id });
    const Accept = [acceptanceOf('second-writer', shortName(stackOf(Spec.Labels) ?? '', Spec.Name))];
    if (!(await askAboutDangers(client, Accept, {}))) throw refused('Nothing was run');
    return await callApi(client, RUN, { id: ID, body: { ...body, Accept } });
  }
}

/** Resolves with a shell's exit status at the first signal, or when nothing reads the output. A second signal exits at once. */
function untilInterrupted(): Promise<number> {
  const { promise, resolve } = Promise.withResolvers<number>();
  for (const signal of STOP_SIGNALS) process.once(signal, () => resolve(statusOf(signal)));
  // The launcher's listener would exit before the command is stopped.
  for (const stream of [process.stdout, process.stderr])
    stream.removeAllListeners('error').on('error', (error) => resolve(statusAfterWrite(error)));
  return promise;
}

/** Rejects when a pipe has data that cannot reach the command. */
async function untilInput(): Promise<never> {
  await once(process.stdin, 'data');
  throw refused(
    'the command was stopped, because its input cannot be passed on: -i names the reason, and --no-interactive drops the input',
  );
}
