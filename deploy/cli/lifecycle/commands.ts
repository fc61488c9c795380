import { Command } from 'commander';
import type { LifecycleVerb } from '#proto/api/services.ts';
import { yesOption } from '../confirm.ts';
import { clientFor } from '../context.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { stackFor } from '../stack/project-stack.ts';
import type { LifecycleOpts } from './change.ts';

const OF_STACK = {
  restart: 'Restart all services of a stack by rolling updates',
  stop: 'Stop all services of a stack, and keep their data',
  start: 'Start the stopped services of a stack',
};
const FORCE = {
  restart: 'also if data is at risk, as in the first start of a database',
  stop: 'also if data is at risk, and without waiting for jobs and standby copies',
};

/** `shoal restart`, `stop` or `start`. */
export function lifecycleCommand(verb: LifecycleVerb): Command {
  const command = commandWithOptions(verb);
  if (verb === 'restart') command.option('--no-deps', 'restart no dependents, and start no dependencies');
  return command
    .argument('[service...]', 'by default all services of the Compose project')
    .action(async (names: string[], opts: LifecycleOpts, command: Command) => {
      const target = names.length > 0 ? { names } : { stack: await stackFor(command) };
      await (await import('./change.ts')).changeServices(clientFor(command), verb, target, opts);
    });
}

/** Adds `shoal stack restart`, `stop` and `start`. */
export function withStackLifecycle(parent: Command): Command {
  for (const verb of ['restart', 'stop', 'start'] as const)
    parent.addCommand(
      commandWithOptions(verb)
        .description(OF_STACK[verb])
        .argument('[stack]', 'by default that of the Compose project')
        .action(async (name: string | undefined, opts: LifecycleOpts, command: Command) => {
          const target = { stack: await stackFor(command, name) };
          await (await import('./change.ts')).changeServices(clientFor(command), verb, target, opts);
        }),
    );
  return parent;
}

function commandWithOptions(verb: LifecycleVerb): Command {
  const command = new Command(verb).option('--dry-run', 'only show the plan');
  if (verb !== 'start') command.option('--force', FORCE[verb]);
  return withProjectOptions(command.addOption(yesOption()));
}
