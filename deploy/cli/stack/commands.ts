import { existsSync, statSync } from 'node:fs';
import { Command, Option } from 'commander';
import { acceptOption } from '../confirm.ts';
import { collectValues } from '../context.ts';
import { addList, type ListOpts } from '../list.ts';
import { parseExpiry, parseNanoseconds, parseWhole } from '../option-values.ts';
import { explained, targetOf } from './arguments.ts';
import type { DeployOpts } from './deploy-run.ts';
import { withProjectOptions } from './project-options.ts';
import { stackFor } from './project-stack.ts';
import type { RemoveOpts } from './remove.ts';
import type { TasksOpts } from './tasks.ts';

/* The actions are loaded on demand, so that other commands do not wait for the translation of Compose files. */

const EXIT_HELP = `
Exit status: 0 deployed; 1 not deployed, the stack is as before; 2 it could not roll back, or was replaced;
3 the outcome is unknown; 130 detached with Ctrl-C.`;

/** `shoal deploy`. */
export function deployCommand(): Command {
  const command = new Command('deploy').argument(
    '[name]',
    "of the stack; by default that of the project, usually its directory's",
  );
  return withFileOptions(command)
    .option('-y, --yes', 'do not ask; without a terminal it never asks', false)
    .addOption(acceptOption())
    .option('--dry-run', 'show the plan; build and change nothing', false)
    .option('--json', 'print the plan and the result as JSON, and all text to standard error', false)
    .option('-d, --detach', 'do not wait until the deployment has ended', false)
    .option('--replace', 'take the place of an unfinished deployment instead of waiting for it', false)
    .option('--build', 'build the images whose sources have changed; this is the default')
    .option(
      '--rebuild <service>',
      'build its image anew and without the cache, although its sources are unchanged',
      collectValues,
    )
    .option(
      '--build-on <context>',
      'build with the Docker of this context or address, such as default, and send the missing layers',
    )
    .option('-m, --message <text>', 'a note for "shoal stack history"')
    .option(
      '--observe <duration>',
      'how long changed services must run without a failure (default: 5s)',
      parseNanoseconds,
    )
    .option('--backup', "back up the stack's volumes before anything changes")
    .option('--no-backup', 'make no backup, although a service has the label shoal.deploy.backup')
    .option('--ignore-requests', 'do not roll back if the new tasks fail more requests than the old ones')
    .addHelpText('after', EXIT_HELP)
    .action(loadAndDeploy);
}

/** Compose starts and tells its version while the modules of a deployment are loaded. */
async function loadAndDeploy(name: string | undefined, opts: DeployOpts, command: Command): Promise<void> {
  const { findAnyCompose } = await import('../compose/compose-program.ts');
  const compose = findAnyCompose({ cwd: process.cwd(), env: process.env });
  // The failure is reported when the files are read.
  compose.catch(() => undefined);
  await (await import('./deploy.ts')).deploy(name, { ...opts, compose }, command);
}

function withFileOptions(command: Command): Command {
  return withProjectOptions(command)
    .option('--profile <name>', 'also deploy the services of this profile', collectValues)
    .addOption(
      new Option('--only <service>', 'build and change only this service, and remove none; can be repeated')
        .argParser(collectValues)
        // It would leave the other services of the replaced deployment half updated.
        .conflicts('replace'),
    )
    .option('--no-deps', 'with --only: deploy although a job that it depends on, such as a migration, is due')
    .option('--strict', 'refuse every environment variable that is not set, instead of warning of it', false)
    .addOption(
      new Option('--pull <when>', 'when to ask registries for tags, instead of each pull_policy').choices([
        'always',
        'missing',
        'never',
        'policy',
      ]),
    )
    .option('--pull-bases', 'ask registries for the base images of builds, and build again if one has moved')
    .addOption(
      new Option(
        '--images-from <stack>',
        'promote a release: build nothing, and run the digests that this [CONTEXT/]STACK runs',
      ).conflicts(['pull', 'pullBases', 'build', 'rebuild', 'buildOn']),
    )
    .option('--verbose', 'also show the details of the plan that need no action', false)
    .option('--keep-orphans', 'keep the services of the stack that the files no longer have', false)
    .option(
      '--preview <name>',
      'deploy a copy with its own address and data, for this branch or other name; it expires',
    )
    .option(
      '--expires <duration>',
      'remove the new stack with its volumes this long after its last deployment, such as 3d; or never',
      parseExpiry,
    );
}

const STACK = ['[stack]', 'by default that of the Compose project in this directory'] as const;

/** `shoal stack …`. */
export function stackCommand(): Command {
  const stack = new Command('stack');
  addList(stack, 'ls', 'names')
    .description('List the stacks with their tasks and newest deployments')
    .action(async (opts: ListOpts, command: Command) => (await actions()).listStacks(opts, command));
  withProjectOptions(addList(stack, 'ps', 'ids').argument(...STACK))
    .description('List the tasks of a stack on all nodes, with the causes of failures')
    .option('-a, --all', 'also list earlier tasks', false)
    .action((name: string | undefined, opts: TasksOpts, command: Command) =>
      explained(command, name, async () =>
        (await import('./tasks.ts')).listTasks(await stackFor(command, name), opts, command),
      ),
    );
  addPlan(stack);
  addFollowing(stack);
  withProjectOptions(addList(stack, 'history', 'numbers').argument(...STACK))
    .description('List the deployments of a stack with their results')
    .action((name: string | undefined, opts: ListOpts, command: Command) =>
      explained(command, name, async () =>
        (await actions()).showHistory(await stackFor(command, name), opts, command),
      ),
    );
  stack.addCommand(rollbackCommand());
  addRemove(stack);
  return stack;
}

function actions(): Promise<typeof import('./actions.ts')> {
  return import('./actions.ts');
}

function addFollowing(stack: Command): void {
  const newest = 'its number; by default the newest';
  withTarget(stack.command('status'), newest)
    .description('Show how far a deployment is, or how it has ended')
    .option('--json', 'print the response of the API', false)
    .action(async (...args: StackArguments) => (await actions()).showStatus(...(await resolved(args))));
  withTarget(stack.command('wait'), newest)
    .description('Follow a deployment to its end, and exit as "shoal deploy" does')
    .option('--json', 'print the result as JSON, and all text to standard error', false)
    .addHelpText('after', EXIT_HELP)
    .action(async (...args: StackArguments) => (await actions()).waitForDeployment(...args));
  withTarget(stack.command('abort'), 'only the one with this number')
    .description('End the unfinished deployments of a stack, and roll its services back')
    .option('-d, --detach', 'do not wait until the services are rolled back', false)
    .action(async (...args: StackArguments) => (await actions()).abortDeployments(...(await resolved(args))));
}

/** `shoal rollback` and `shoal stack rollback`. Only the first asks: the second was released without a question. */
export function rollbackCommand(): Command {
  return withTarget(
    new Command('rollback'),
    'its number; by default the last good one before the current state',
  )
    .description('Roll a stack back to an earlier deployment')
    .option('-y, --yes', 'do not ask; only "shoal rollback" at a terminal asks', false)
    .addOption(acceptOption())
    .option('-d, --detach', 'do not wait until the services have converged', false)
    .option('--dry-run', 'show what would change, and change nothing', false)
    .action(async (...args: StackArguments) => {
      const [name, number, opts, command] = await resolved(args);
      const yes = opts.yes === true || command.parent?.name() === 'stack';
      const { rollBackStack } = await import('./rollback.ts');
      await explained(command, args[0], () => rollBackStack(name, number, { ...opts, yes }, command));
    });
}

function withTarget(command: Command, deployment: string): Command {
  return withProjectOptions(command)
    .argument(...STACK)
    .argument('[deployment]', deployment, parseWhole);
}

async function resolved([first, number, opts, command]: StackArguments): Promise<StackArguments<string>> {
  return [...(await targetOf(command, first, number)), opts, command];
}

function addRemove(stack: Command): void {
  withProjectOptions(stack.command('rm').argument(...STACK))
    .description('Remove a stack: its services, networks, secrets, configs and history')
    .option('-v, --volumes', 'also delete the volumes that it has created', false)
    .option(
      '--preview <name>',
      "remove this preview of the stack, by default of this directory's, with its volumes",
    )
    .option('--dry-run', 'show what would go, and change nothing', false)
    .option('-y, --yes', 'do not ask', false)
    .addOption(acceptOption())
    .option('--json', 'print the plan as JSON, and all text to standard error', false)
    .action(async (name: string | undefined, opts: RemoveOpts, command: Command) =>
      (await import('./remove.ts')).removeStack(name, opts, command),
    );
}

type StackArguments<Name = string | undefined> = [
  name: Name,
  number: number | undefined,
  opts: {
    readonly json?: boolean;
    readonly detach?: boolean;
    readonly dryRun?: boolean;
    readonly yes?: boolean;
  },
  command: Command,
];

function addPlan(stack: Command): void {
  const plan = stack
    .command('plan [name] [stack]')
    .usage('[options] [name]')
    .description('Show what "shoal deploy" would change; build and change nothing');
  withFileOptions(plan)
    .option('--json', 'print the plan as JSON', false)
    .option('--exit-code', 'exit with 2 if anything differs, 0 if nothing does, and 1 after an error', false)
    .option('--prune', 'with FILE: also remove services that the file does not name', false)
    .addHelpText(
      'after',
      '\n"shoal stack plan FILE [STACK]" shows what "docker stack deploy -c FILE STACK" would change.',
    )
    .action(
      async (
        first: string | undefined,
        second: string | undefined,
        opts: DeployOpts & { prune: boolean },
      ) => {
        if (first === undefined || (second === undefined && !isFileName(first))) {
          if (opts.prune)
            plan.error('error: --prune needs a FILE; "shoal deploy" removes such services by default');
          return loadAndDeploy(first, { ...opts, dryRun: true }, plan);
        }
        if (
          opts.file ||
          opts.only ||
          opts.deps === false ||
          opts.projectName ||
          opts.profile ||
          opts.envFile ||
          opts.projectDirectory ||
          opts.keepOrphans ||
          opts.strict ||
          (opts.preview ?? opts.expires ?? opts.imagesFrom ?? opts.pullBases) !== undefined
        )
          plan.error(`error: name the file with -f, as for "shoal deploy": -f ${first}`);
        await (await import('../plan/plan.ts')).planStackDeploy(first, second, opts, plan);
      },
    );
}

function isFileName(text: string): boolean {
  return /^-$|\/|\.ya?ml$/.test(text) || (existsSync(text) && statSync(text).isFile());
}
