import { Command, Option } from 'commander';
import { WIREGUARD_PORT } from '#proto/types/wireguard.ts';
import { clientFor, collectValues } from '../context.ts';
import { parseWhole } from '../option-values.ts';
import type { AddOpts } from './add.ts';
import type { CreateOpts } from './create.ts';
import type { RebootOpts } from './reboot.ts';

/* The commands that work on whole servers. Their modules are loaded on demand. */

const HOSTS = '[USER@]HOST[:PORT] for ssh; the user is root or may use sudo';

/** `shoal cluster …`. */
export function clusterCommand(): Command {
  const cluster = new Command('cluster');
  withSetupOptions(cluster.command('create'))
    .description('Install Shoal on servers, make them an encrypted cluster, and log in')
    .option('--user <name>', 'the administrator as whom you log in', 'admin')
    .option(
      '--accept-acme-terms',
      "accept the terms of Let's Encrypt, so that routes get public certificates",
      false,
    )
    .option('--tunnel-port <port>', `UDP port of WireGuard (default: ${WIREGUARD_PORT})`, parseWhole)
    .option('--no-encrypt', 'leave the traffic between nodes unencrypted, as on a network that encrypts it')
    .action(async (hosts: string[], opts: CreateOpts) =>
      (await import('./create.ts')).createCluster(hosts, opts),
    );
  cluster
    .command('encrypt')
    .description('Switch the traffic between the nodes of a running cluster to WireGuard')
    .option('--port <port>', `UDP port (default: ${WIREGUARD_PORT})`, parseWhole)
    .addOption(new Option('--off', 'switch back').default(false).conflicts('port'))
    .action(async (opts: { off: boolean; port?: number }, command: Command) =>
      (await import('./tunnels.ts')).encrypt(clientFor(command), opts),
    );
  cluster
    .command('tunnels')
    .description('Show whether each node reaches all others through WireGuard')
    .option('--json', 'print JSON', false)
    .action(async ({ json }: { json: boolean }, command: Command) =>
      (await import('./tunnels.ts')).showTunnels(clientFor(command), json),
    );
  return cluster;
}

/** `shoal node add` and `shoal node reboot`. */
export function addServerCommands(node: Command): void {
  withSetupOptions(node.command('add'))
    .description('Install Shoal on servers by SSH, and let them join the cluster')
    .option('--manager', 'as managers', false)
    .action(async (hosts: string[], opts: AddOpts, command: Command) =>
      (await import('./add.ts')).addNodes(clientFor(command), hosts, opts),
    );
  withConfirmation(node.command('reboot [node...]'))
    .description('Reboot the machines of nodes, one at a time; their tasks without data move first')
    .option('--needed', 'those whose system asks for a reboot', false)
    .option('--force', 'do not wait for replicas that are down, or for operations on volumes', false)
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

function withSetupOptions(command: Command): Command {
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
    'the Debian package, once for each processor (default: made from this checkout)',
    collectValues,
    [],
  );
}

export function withConfirmation(command: Command): Command {
  return command
    .option('--dry-run', 'only check, and show the plan', false)
    .option('-y, --yes', 'do not ask', false);
}
