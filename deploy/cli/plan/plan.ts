import { basename, dirname, resolve } from 'node:path';
import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import type { PlanView } from '#proto/api/plans.ts';
import { invalid } from '#proto/base/errors.ts';
import { planLines } from '#proto/text/plans/plan-lines.ts';
import { printPlanHeading } from '../cluster-name.ts';
import { clientFor } from '../context.ts';
import type { EngineClient } from '../engine-client.ts';
import { printJson } from '../output.ts';
import { showAnyNodeLoss } from './any-node.ts';

interface Opts {
  readonly json: boolean;
}

/** The status of `--exit-code`, as for Terraform: every command exits with 1 after an error. */
export const EXIT_DIFFERS = 2;

/** `shoal service plan`: passes unknown options on to `docker service update`. */
export function addServicePlan(service: Command): void {
  service
    .command('plan <service> [options...]')
    .description('Show what "docker service update" with these options would change, and change nothing')
    .option('--json', 'print the reply of the API', false)
    .allowUnknownOption()
    .action(async (name: string, options: string[], opts: Opts, command: Command) => {
      const client = clientFor(command);
      await callApi(client, 'GET /services/{id}', { id: name });
      await printPlan(
        command,
        await recordedPlan(client, ['service', 'update', '--detach', ...options, name]),
        opts.json,
      );
    });
}

/** `shoal stack plan FILE [STACK]`: the plan of `docker stack deploy`. The default name is that of the file's folder. */
export async function planStackDeploy(
  file: string,
  name: string | undefined,
  opts: Opts & { readonly prune: boolean; readonly exitCode?: boolean },
  command: Command,
): Promise<void> {
  const stackName = name ?? basename(dirname(resolve(file)));
  const prune = opts.prune ? ['--prune'] : [];
  const args = ['stack', 'deploy', '--detach=true', ...prune, '--compose-file', file, stackName];
  console.error(
    `This is the plan of "docker stack deploy". For that of "shoal deploy", name the file with -f.`,
  );
  const plan = await recordedPlan(clientFor(command), args);
  await printPlan(command, plan, opts.json);
  const differs = plan.Objects.length > 0 || plan.Services.some(({ Action }) => Action !== 'none');
  if (opts.exitCode && differs) process.exitCode = EXIT_DIFFERS;
}

async function recordedPlan(client: EngineClient, args: readonly string[]): Promise<PlanView> {
  return await (await import('./recorder.ts')).planOfCommand(client, args);
}

/** `shoal what-if …`. */
export function whatIfCommand(): Command {
  const whatIf = new Command('what-if');
  whatIf
    .command('any-node', { isDefault: true })
    .description('Show for each node what its failure would cost: quorum, tasks, memory, data and routes')
    .option('--json', 'print JSON', false)
    .allowExcessArguments()
    .action((opts: Opts, command: Command) => {
      if (command.args.length === 0) return showAnyNodeLoss(clientFor(command), opts.json);
      throw invalid(
        `expected no argument, found "${command.args[0]}": for certain nodes, run "shoal what-if node-down NODE..."`,
      );
    });
  whatIf
    .command('node-down <node...>')
    .description('Show which tasks would move if these nodes failed, and which would find no node')
    .option('--json', 'print the reply of the API', false)
    .action(async (nodes: string[], opts: Opts, command: Command) => {
      const body = { NodesDown: nodes };
      await printPlan(
        command,
        (await callApi(clientFor(command), 'POST /shoal/plan', { body })) as PlanView,
        opts.json,
      );
    });
  return whatIf;
}

async function printPlan(command: Command, plan: PlanView, json: boolean): Promise<void> {
  if (json) return printJson(plan);
  await printPlanHeading(clientFor(command));
  for (const line of planLines(plan)) console.log(line);
}
