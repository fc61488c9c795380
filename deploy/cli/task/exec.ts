import { Command, Option } from 'commander';
import { ApiError, callApi, requestOf } from '#proto/api/client.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { clientFor, collectValues } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { errorText } from '../error-text.ts';
import { parseVariable } from '../option-values.ts';
import { exitForUsage, NOT_RUN, statusAfterWrite, statusOf } from '../run/exit-status.ts';
import { converse, passSize } from '../run/terminal.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { type ChoiceOpts, chooseTask, indexOption, nodeOption } from './choose.ts';

interface ExecOpts extends ChoiceOpts {
  readonly env?: readonly string[];
  readonly user?: string;
  readonly workdir?: string;
  readonly detach?: boolean;
  readonly privileged?: boolean;
  readonly tty?: boolean;
  readonly interactive?: boolean;
}

/** The HTTP status for a signal to a command that has ended. */
const HAS_ENDED = 409;
const PASSED_SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT'] as const;

/** After a second SIGINT or SIGTERM, the command has this long to end. `timeout` sends each signal twice. */
const LAST_WAIT_MS = 1_000;

const NOTE = `
The exit status is the command's, or ${NOT_RUN} if that is not known.`;

/** `shoal service exec`. */
export function addExec(service: Command): void {
  const exec = service.command('exec').usage('[options] <service[.slot]> -- <command...>');
  defineExec(exec, (args) => {
    checkWhole(args, exec.parent?.args ?? []);
    return args;
  });
  // The help would end with 0, as if the command had run.
  exec.on('beforeHelp', () => {
    const [, first] = exec.args.filter((word) => !word.startsWith('-'));
    if (first === undefined) return;
    console.error(misplacedText(first));
    process.exit(NOT_RUN);
  });
}

/** Throws unless the command is the end of the command line. Without `--`, commander takes the `-e` of `grep -e` as its own. */
function checkWhole(args: readonly string[], words: readonly string[]): void {
  if (args.some((arg, at) => arg !== words.at(at - args.length))) throw invalid(misplacedText(args[0]));
}

function misplacedText(program = ''): string {
  return `put -- before the command, and shoal's options before that: shoal service exec SERVICE -- ${program} …`;
}

/** `shoal exec`. As with Compose, all words after the service belong to the command. */
export function execCommand(): Command {
  return defineExec(new Command('exec').passThroughOptions(), (args) => {
    const words = args[0] === '--' ? args.slice(1) : args;
    if (words.length > 0 && !words[0]?.startsWith('-')) return words;
    throw invalid('expected options before the service, and a command after it: shoal exec -T web ls -l');
  });
}

function defineExec(exec: Command, wordsOf: (args: string[]) => string[]): Command {
  exec
    .description('Run a command in a running task, on any node')
    .argument('<service[.slot]>')
    .argument('<command...>')
    .addOption(indexOption())
    .addOption(nodeOption())
    .option('-d, --detach', 'run the command in the background')
    .option('--privileged', 'give the command all capabilities')
    .option('-e, --env <key=value>', 'add or change an environment variable', collectValues)
    .option('-u, --user <name>', 'user[:group] of the command')
    .option('-w, --workdir <path>', 'working directory of the command')
    .option('-i, --interactive', 'pass the input to the command (default)')
    .option('--no-interactive', 'give the command no input')
    .option('-t, --tty', 'give the command a terminal (default if input and output are one)')
    .option('-T, --no-tty', 'give the command no terminal')
    .addOption(new Option('--no-TTY').implies({ tty: false }).hideHelp());
  return withProjectOptions(exec)
    .addHelpText('after', NOTE)
    .showHelpAfterError('To open a shell: shoal exec SERVICE sh')
    .exitOverride(exitForUsage)
    .action(async (name: string, args: string[], opts: ExecOpts, command: Command) => {
      try {
        const words = wordsOf(args);
        const client = clientFor(command);
        process.exitCode = await (opts.detach ? start : run)(
          client,
          await chooseTask(client, name, opts),
          words,
          opts,
        );
      } catch (error) {
        console.error(errorText(error));
        process.exitCode = NOT_RUN;
      }
    });
}

function processOf(Cmd: string[], { env, user, workdir, privileged }: ExecOpts) {
  return { Cmd, Env: env?.map(parseVariable), User: user, WorkingDir: workdir, Privileged: privileged };
}

/** Returns 0 when the command has started. */
async function start(client: EngineClient, id: string, Cmd: string[], opts: ExecOpts): Promise<number> {
  const body = { ...processOf(Cmd, opts), Tty: opts.tty };
  const { Id } = await callApi(client, 'POST /containers/{id}/exec', { id, body });
  await client.call(...requestOf('POST /exec/{id}/start', { id: Id, body: { Detach: true } }));
  return 0;
}

/** Returns the command's exit status. */
async function run(client: EngineClient, taskId: string, Cmd: string[], opts: ExecOpts): Promise<number> {
  const { stdin, stdout } = process;
  const { interactive = true, tty: Tty = stdin.isTTY && stdout.isTTY } = opts;
  if (Tty && interactive && !stdin.isTTY)
    throw refused('the input is no terminal: leave out -t, or add --no-interactive');
  const terminal = { Tty, ...(Tty && stdout.isTTY && { ConsoleSize: [stdout.rows, stdout.columns] }) };
  const { Id } = await callApi(client, 'POST /containers/{id}/exec', {
    id: taskId,
    body: {
      ...processOf(Cmd, opts),
      ...{ AttachStdin: interactive, AttachStdout: true, AttachStderr: true, ...terminal },
    },
  });
  const connection = await client.hijack(...requestOf('POST /exec/{id}/start', { id: Id, body: terminal }));
  passSignals(client, Id);
  if (Tty) passSize((query) => callApi(client, 'POST /exec/{id}/resize', { id: Id, query }));
  const failure = await converse(connection, { Tty, interactive }).catch((error: unknown) => error);
  // If the connection has broken, the manager knows why.
  const { ExitCode } = await callApi(client, 'GET /exec/{id}/json', { id: Id });
  if (ExitCode === null)
    throw new ShoalError('UNAVAILABLE', 'the connection has ended, and the command still runs');
  if (failure !== undefined)
    throw new ShoalError('UNAVAILABLE', `cannot read all output of the command: ${errorText(failure)}`);
  return ExitCode;
}

/** A signal that cannot be passed on ends this process, as do a second SIGINT or SIGTERM and a closed output. */
function passSignals(client: EngineClient, id: string): void {
  const send = (signal: NodeJS.Signals): Promise<unknown> =>
    callApi(client, 'POST /shoal/exec/{id}/kill', { id, query: { signal } });
  const exit = (signal: NodeJS.Signals): never => process.exit(statusOf(signal));
  const giveUp = (signal: NodeJS.Signals, reason: string): never => {
    console.error(`${reason}. It may still run`);
    return exit(signal);
  };
  let isInterrupted = false;
  for (const signal of PASSED_SIGNALS)
    process.on(signal, () => {
      const interrupts = signal === 'SIGINT' || signal === 'SIGTERM';
      const isRepeated = interrupts && isInterrupted;
      isInterrupted ||= interrupts;
      if (isRepeated)
        setTimeout(() => giveUp(signal, `the command has not ended after ${signal}`), LAST_WAIT_MS).unref();
      send(signal).catch((error: unknown) => {
        if (error instanceof ApiError && error.status === HAS_ENDED) exit(signal);
        giveUp(signal, `cannot pass ${signal} to the command: ${errorText(error)}`);
      });
    });
  const onFailedWrite = (error: Error): void => {
    const end = (): never => process.exit(statusAfterWrite(error));
    send('SIGPIPE').then(end, end);
  };
  process.stdout
    .removeAllListeners('error')
    .on('error', () => undefined)
    .once('error', onFailedWrite);
}
