import { Command, Option } from 'commander';
import { invalid } from '#proto/base/errors.ts';
import { WIREGUARD_PORT } from '#proto/types/wireguard.ts';
import { addPurposeOptions } from '../backup/restored.ts';
import { nameOption } from '../cluster-name-option.ts';
import { yesOption } from '../confirm.ts';
import { addressFor, clientFor, collectValues } from '../context.ts';
import { parseWhole } from '../option-values.ts';
import type { AddOpts } from './add.ts';
import type { RebootOpts } from './reboot.ts';
import type { RestoreOpts } from './restore/restore.ts';
import type { RetireOpts } from './retire/retire.ts';

/* The commands that work on whole servers. Their modules are loaded on demand. */

const HOSTS = '[USER@]HOST[:PORT] for ssh; the user is root or may use sudo';

/** `shoal cluster …`. */
export function clusterCommand(): Command {
  const cluster = new Command('cluster');
  withRestoreOptions(withSetupOptions(cluster.command('create')))
    .description('Install Shoal on servers, make them an encrypted cluster, and log in')
    .addOption(nameOption())
    .option('--user <name>', 'the administrator as whom you log in', 'admin')
    .option(
      '--accept-acme-terms',
      "accept the terms of Let's Encrypt, so that routes get public certificates",
      false,
    )
    .addOption(tunnelPortOption())
    .addOption(noEncryptOption())
    .option(
      '--default-addr-pool <subnet>',
      'range for overlay networks (default: 10.0.0.0/8; repeatable)',
      (list: string, before: string[] = []) => [...before, ...list.split(',')],
    )
    .option(
      '--default-addr-pool-mask-length <bits>',
      'size of each overlay network (default: 24)',
      parseWhole,
    )
    .action(create);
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

export function tunnelPortOption(): Option {
  const help = `UDP port of WireGuard (default: ${WIREGUARD_PORT})`;
  return new Option('--tunnel-port <port>', help).argParser(parseWhole);
}

export function noEncryptOption(): Option {
  const help = 'leave the traffic between nodes unencrypted, as on a network that encrypts it';
  return new Option('--no-encrypt', help);
}

async function create(
  hosts: string[],
  { restore, ...opts }: RestoreOpts & { restore?: string },
): Promise<void> {
  if (restore !== undefined)
    return await (await import('./restore/restore.ts')).restoreCluster(restore, hosts, opts);
  if ((opts.production ?? opts.trial ?? opts.passwordFile ?? opts.keysFile ?? opts.backup) !== undefined)
    throw invalid(
      '--password-file, --keys-file, --backup, --production and --trial need --restore REPOSITORY',
    );
  await (await import('./create.ts')).createCluster(hosts, opts);
}

function withRestoreOptions(command: Command): Command {
  const ofBackup = ['tunnelPort', 'encrypt', 'defaultAddrPool', 'defaultAddrPoolMaskLength'];
  command
    .addOption(
      new Option(
        '--restore <repository>',
        'bring a lost cluster back from its backups, with its data',
      ).conflicts(ofBackup),
    )
    .option(
      '--password-file <file>',
      'file with the password of the repository (default: ~/shoal-backup-password)',
    )
    .option('--keys-file <file>', 'file with the keys of its storage, as for "shoal backup enable"')
    .option('--backup <id>', 'backup of the managers (default: the newest; at a fork, the command asks)');
  return addPurposeOptions(command);
}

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
    'the Debian package, once for each CPU architecture (default: made by this client)',
    collectValues,
    [],
  );
}

export function withConfirmation(command: Command): Command {
  return command.option('--dry-run', 'only check, and show the plan', false).addOption(yesOption());
}
