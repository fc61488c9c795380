import type { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { DeploymentStatusView, DeploymentView, StackView } from '#proto/api/stacks.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { expiryText, humanAge } from '#proto/text/age.ts';
import { clientFor } from '../context.ts';
import { errorText } from '../error-text.ts';
import { type ListOpts, printList } from '../list.ts';
import { printJson, printTable } from '../output.ts';
import { isRefusal } from '../progress/retry.ts';
import { harmless, Terminal } from '../terminal.ts';
import { targetOf } from './arguments.ts';
import { catchInterrupt } from './interrupt.ts';
import { requireManager } from './manager-check.ts';
import { StackClient } from './stack-client.ts';
import { noteOf, outcomeLines, serviceRow, warningLines } from './status-text.ts';
import { EXIT, exitWith, type WatchModules, watchDeployment, watchModules, withLog } from './watch.ts';

/* The commands below `shoal stack` that read, wait or abort. */

interface Opts {
  readonly json?: boolean;
  readonly detach?: boolean;
}

export async function listStacks(opts: ListOpts, command: Command): Promise<void> {
  const stacks = await callApi(clientFor(command), 'GET /shoal/stacks');
  const hasEnds = stacks.some(({ ExpiresAt, Removing }) => ExpiresAt ?? Removing);
  printList(opts, stacks, {
    headings: [
      'NAME',
      'SERVICES',
      'TASKS',
      'DEPLOYMENT',
      'RESULT',
      'UPDATED',
      ...(hasEnds ? ['EXPIRES', 'PREVIEW'] : []),
    ],
    row: (stack) => [
      ...stackRow(stack),
      ...(hasEnds ? [expiryText(stack, Date.now()), harmless(stack.Preview?.Name ?? '')] : []),
    ],
    key: ({ Name }) => Name,
  });
}

function stackRow(stack: StackView): string[] {
  const completed = stack.CompletedServices ? ` (${stack.CompletedServices} completed)` : '';
  return [
    harmless(stack.Name),
    `${stack.Services}${completed}`,
    `${stack.RunningTasks}/${stack.DesiredTasks}`,
    String(stack.Deployment ?? ''),
    stack.Result ?? stack.Stage ?? '',
    ago(stack.UpdatedAt),
  ];
}

function ago(time: string): string {
  return `${humanAge(Date.parse(time), Date.now())} ago`;
}

export async function showHistory(name: string, opts: ListOpts, command: Command): Promise<void> {
  const stack = new StackClient(name, clientFor(command));
  const deployments = await stack.send('GET /shoal/stacks/{name}/deployments', {});
  printList(opts, deployments.toReversed(), {
    headings: ['DEPLOYMENT', 'ENDED', 'AUTHOR', 'RESULT', 'NOTE', 'CHANGED'],
    row: historyRow,
    key: ({ Deployment }) => String(Deployment),
    json: deployments,
  });
}

function historyRow(view: DeploymentView): string[] {
  const { Deployment, EndedAt, Result, Stage, Restores, Changed, Authors = [], Removed = [] } = view;
  const restores = Restores === undefined ? '' : `rollback to ${Restores}`;
  return [
    String(Deployment),
    Result === undefined && Stage !== undefined ? '' : ago(EndedAt),
    harmless(Authors.join(', ')),
    Result ?? Stage ?? '',
    [restores, noteOf(view)].filter(Boolean).join(' '),
    [
      ...Changed.map(({ Service, Revision }) => `${Service} (revision ${Revision})`),
      ...Removed.map((name) => `${name} (removed)`),
    ].join(', '),
  ];
}

export async function showStatus(
  name: string,
  number: number | undefined,
  opts: Opts,
  command: Command,
): Promise<void> {
  const modules = watchModules(new StackClient(name, clientFor(command)), opts);
  const status = await withLog(
    await modules.stack.send('GET /shoal/stacks/{name}/deployments/{number}', { number: number ?? 'last' }),
    modules,
  );
  if (number === undefined) await maybeNoteLaterChanges(status, modules);
  if (opts.json) return printJson(status);
  const note = noteOf(status);
  modules.out.print([
    ...outcomeLines(status),
    ...warningLines(status),
    `Started ${ago(status.CreatedAt).toLowerCase()}${note && `: ${note}`}`,
    '',
  ]);
  const rows = status.Services.map(serviceRow).map((row) => [
    row.name,
    row.state,
    harmless([row.detail, row.activity].filter(Boolean).join('  ')),
  ]);
  printTable(['SERVICE', 'STATE', 'TASKS'], rows);
}

export function waitForDeployment(
  first: string | undefined,
  second: number | undefined,
  opts: Opts,
  command: Command,
): Promise<void> {
  return exitWith(async () => {
    const client = clientFor(command);
    let modules: WatchModules;
    let found: DeploymentStatusView;
    try {
      const [name, number] = await targetOf(command, first, second);
      modules = watchModules(new StackClient(name, client), opts);
      await requireManager(client);
      found = await modules.stack.status(number ?? 'last', undefined);
      if (number === undefined) await maybeNoteLaterChanges(found, modules);
    } catch (error) {
      if (isRefusal(error) || (error instanceof ShoalError && error.code === 'INVALID_ARGUMENT')) throw error;
      new Terminal(process.stderr).print([errorText(error), 'The outcome of the deployment is unknown.']);
      return EXIT.unknown;
    }
    using interrupt = catchInterrupt();
    const { exitCode, status } = await watchDeployment(found.Deployment, modules, interrupt.signal);
    if (opts.json && status) printJson(status);
    return exitCode;
  });
}

/** Only deployments of `shoal deploy` and rollbacks have a status, so the newest of them may not be how the stack runs. */
async function maybeNoteLaterChanges(
  { Deployment, Result }: DeploymentStatusView,
  { stack, errors }: WatchModules,
): Promise<void> {
  if (Result === undefined) return;
  const newest = (await stack.ask('GET /shoal/stacks/{name}/deployments', {})).at(-1);
  if (newest !== undefined && newest.Deployment > Deployment)
    errors.print(
      [
        `Warning: other commands have changed the stack since deployment ${Deployment}: see "shoal stack history ${stack.name}"`,
      ],
      'yellow',
    );
}

/** The exit status is 0 if the services are as they were before the deployments. */
export function abortDeployments(
  name: string,
  number: number | undefined,
  opts: Opts,
  command: Command,
): Promise<void> {
  return exitWith(async () => {
    const modules = watchModules(new StackClient(name, clientFor(command)), opts);
    const query = { deployment: number };
    const { Deployments } = await modules.stack.send('POST /shoal/stacks/{name}/abort', { query });
    modules.out.print([`Aborting deployment ${Deployments.join(', ')} of ${name}`], 'bold');
    if (opts.detach) return 0;
    using interrupt = catchInterrupt();
    for (const each of Deployments) {
      const { exitCode } = await watchDeployment(each, modules, interrupt.signal);
      if (exitCode !== EXIT.notDeployed) return exitCode === EXIT.deployed ? 1 : exitCode;
    }
    return 0;
  });
}
