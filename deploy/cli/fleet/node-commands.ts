import { type Command, Option } from 'commander';
import { yesOption } from '../confirm.ts';
import { addressFor, clientFor, collectValues } from '../context.ts';
import type { AddOpts } from './add.ts';
import type { RebootOpts } from './reboot.ts';
import type { RetireOpts } from './retire/retire.ts';

const HOSTS = '[USER@]HOST[:PORT] for ssh; the user is root or may use sudo';

/** `shoal node add`, `retire` and `reboot`. */
export function addServerCommands(node: Command): void {
  withSetupOptions(node.command('add'))
    .description('Install Shoal on servers by SSH, and let them join the cluster')
    .option('--manager', 'as managers', false)
    .action(async (hosts: string[], opts: AddOpts, command: Command) =>
      (await import('./add.ts')).addNodes(clientFor(command), hosts, opts),
    );
  withConfirmation(node.command('retire <node>'))
    .description('Drain, demote and remove a node, and uninstall Shoal from its server')
    .option('--ssh <host>', `${HOSTS} (default: the node's label shoal.ssh)`)
    .option('--discard <name>', 'give up this data, which only the node has (repeatable)', collectValues, [])
    .action(async (name: string, opts: RetireOpts, command: Command) =>
      (await import('./retire/retire.ts')).retireNode(addressFor(command).address, name, opts),
    );
  withConfirmation(node.command('reboot [node...]'))
    .description('Reboot the machines of nodes, one at a time; their tasks without data move first')
    .option('--needed', 'those whose system asks for a reboot', false)
    .option(
      '--force',
      'do not wait for replicas that are down, operations on volumes, a failing DNS provider or an earlier, long TTL',
      false,
    )
    .addOption(
      new Option('--cancel', 'reboot no further node, and forget a failure')
        .default(false)
        .conflicts(['needed', 'force', 'dryRun']),
    )
    .option('-d, --detach', 'do not wait', false)
    .action(async (names: string[], opts: RebootOpts, command: Command) =>
      (await import('./reboot.ts')).rebootNodes(clientFor(command), names, opts),
    );
}

export function withSetupOptions(command: Command): Command {
  return withPackageOption(withConfirmation(command))
    .argument('<host...>', HOSTS)
    .option(
      '--address <host=ip>',
      'the IPv4 address at which other nodes reach a host (default: that at which SSH arrives; repeatable)',
      collectValues,
      [],
    );
}

export function withPackageOption(command: Command): Command {
  return command.option(
    '--package <file|url>',
    'the Debian package, once for each CPU architecture (default: made by this client)',
    collectValues,
    [],
  );
}

export function withConfirmation(command: Command): Command {
  return command.option('--dry-run', 'only check, and show the plan', false).addOption(yesOption());
}
