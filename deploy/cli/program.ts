import { Command } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { accessCommands } from './access/commands.ts';
import { alertCommand } from './alert/alert.ts';
import { auditCommand } from './audit/audit.ts';
import { certificateCommand } from './certificate/certificate.ts';
import { completionCommand } from './completion/completion.ts';
import { doctorCommand } from './doctor/doctor.ts';
import { exportCommand } from './export/export.ts';
import { examplesHelp } from './help/examples.ts';
import { importDockerCommand } from './import-docker/import-docker.ts';
import { importSwarmCommand } from './import-swarm/import-swarm.ts';
import { topCommand } from './load/top.ts';
import { localCommands } from './local.ts';
import { logsCommand } from './logs/logs.ts';
import { machineCommands } from './machine.ts';
import { networkCommand } from './network/network.ts';
import { nodeCommand } from './node.ts';
import { ssoCommand } from './oidc/sso.ts';
import { trustCommand } from './oidc/trust.ts';
import { whatIfCommand } from './plan/plan.ts';
import { projectCommand } from './project/project.ts';
import { raftCommand } from './raft.ts';
import { routeCommand } from './route/route.ts';
import { runCommand } from './run/run.ts';
import { secretOrConfigCommand } from './secret-or-config.ts';
import { serviceCommand } from './service.ts';
import { deployCommand, stackCommand } from './stack/commands.ts';
import { dfCommand } from './status/df.ts';
import { statusCommand } from './status/status.ts';
import { swarmCommand } from './swarm.ts';
import { upgradeCommand } from './upgrade/upgrade.ts';
import { volumeCommand } from './volume/volume.ts';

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
      doctorCommand(),
    ],
    'Traffic and data': [
      routeCommand(),
      certificateCommand(),
      networkCommand(),
      volumeCommand(),
      secretOrConfigCommand('secret'),
      secretOrConfigCommand('config'),
    ],
    Cluster: [swarmCommand(), nodeCommand(), whatIfCommand(), upgradeCommand(), raftCommand()],
    Access: [...accessCommands(), projectCommand(), ssoCommand(), trustCommand(), auditCommand()],
    'This machine': [...machineCommands(), ...localCommands()],
    'Getting started': [importSwarmCommand(), importDockerCommand(), completionCommand()],
  };
}

/** Other names of commands in docker's client. */
const ALIASES: Readonly<Record<string, string>> = { ls: 'list', rm: 'remove' };

function addAlias(command: Command): void {
  const alias = ALIASES[command.name()];
  if (alias !== undefined) command.alias(alias);
}
