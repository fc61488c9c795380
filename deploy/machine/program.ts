import { Command } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { accessCommands } from '../cli/access/commands.ts';
import { alertCommand } from '../cli/alert/alert.ts';
import { auditCommand } from '../cli/audit/audit.ts';
import { backupCommand } from '../cli/backup/backup.ts';
import { certificateCommand } from '../cli/certificate/certificate.ts';
import { exportCommand } from '../cli/export/export.ts';
import { clusterCommand } from '../cli/fleet/commands.ts';
import { examplesHelp } from '../cli/help/examples.ts';
import { topCommand } from '../cli/load/top.ts';
import { logsCommand } from '../cli/logs/logs.ts';
import { machineCommands } from '../cli/machine.ts';
import { networkCommand } from '../cli/network/network.ts';
import { nodeCommand } from '../cli/node.ts';
import { ssoCommand } from '../cli/oidc/sso.ts';
import { trustCommand } from '../cli/oidc/trust.ts';
import { whatIfCommand } from '../cli/plan/plan.ts';
import { projectCommand } from '../cli/project/project.ts';
import { routeCommand } from '../cli/route/route.ts';
import { runCommand } from '../cli/run/run.ts';
import { secretOrConfigCommand } from '../cli/secret-or-config.ts';
import { serviceCommand } from '../cli/service.ts';
import { deployCommand, stackCommand } from '../cli/stack/commands.ts';
import { dfCommand } from '../cli/status/df.ts';
import { statusCommand } from '../cli/status/status.ts';
import { swarmCommand } from '../cli/swarm.ts';
import { upgradeCommand } from '../cli/upgrade/upgrade.ts';
import { volumeCommand } from '../cli/volume/volume.ts';
import { completionCommand } from './completion/completion.ts';
import { doctorCommand } from './doctor/doctor.ts';
import { importDockerCommand } from './import-docker/import-docker.ts';
import { importSwarmCommand } from './import-swarm/import-swarm.ts';
import { localCommands } from './local.ts';
import { raftCommand } from './raft.ts';
import { requireServer } from './server-only.ts';
import { addBackups } from './swarm-backup.ts';

/** Returns the command `shoal` with its subcommands. */
export function clientCommand(): Command {
  const program = new Command('shoal')
    .description(
      'Deploys and operates applications on a Shoal cluster. `docker` works with the same daemon, for containers, images, builds and the commands of Docker Swarm.',
    )
    .version(SHOAL_VERSION, '-v, --version')
    .option('-H, --host <url>', 'address of the daemon: unix:///path, tcp://host:port or ssh://user@host')
    .enablePositionalOptions()
    .addHelpText('afterAll', ({ command }) => examplesHelp(command));
  for (const [heading, commands] of Object.entries(commandGroups())) {
    program.commandsGroup(`${heading}:`);
    for (const command of commands) {
      for (const inner of command.commands) addAlias(inner);
      program.addCommand(command);
    }
  }
  // Otherwise `help` would get a heading of its own.
  return program.helpCommand(true);
}

/** Returns the commands by their headings in the help. */
function commandGroups(): Readonly<Record<string, readonly Command[]>> {
  return {
    Applications: [deployCommand(), stackCommand(), serviceCommand(), runCommand()],
    Monitoring: [
      statusCommand(),
      dfCommand(),
      topCommand(),
      alertCommand(),
      logsCommand(),
      exportCommand(),
      requireServer(doctorCommand()),
    ],
    'Traffic and data': [
      routeCommand(),
      certificateCommand(),
      networkCommand(),
      volumeCommand(),
      backupCommand(),
      secretOrConfigCommand('secret'),
      secretOrConfigCommand('config'),
    ],
    Cluster: [
      clusterCommand(),
      swarmCommand(addBackups),
      nodeCommand(),
      whatIfCommand(),
      upgradeCommand(),
      requireServer(raftCommand()),
    ],
    Access: [...accessCommands(), projectCommand(), ssoCommand(), trustCommand(), auditCommand()],
    'This machine': [...machineCommands(), ...localCommands().map(requireServer)],
    'Getting started': [importSwarmCommand(), requireServer(importDockerCommand()), completionCommand()],
  };
}

/** Other names of commands in docker's client. */
const ALIASES: Readonly<Record<string, string>> = { ls: 'list', rm: 'remove' };

function addAlias(command: Command): void {
  const alias = ALIASES[command.name()];
  if (alias !== undefined) command.alias(alias);
}
