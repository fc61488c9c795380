import { Command } from 'commander';
import { SHOAL_VERSION } from '#proto/types/version.ts';
import { accessCommands } from './access/commands.ts';
import { auditCommand } from './audit/audit.ts';
import { certificateCommand } from './certificate/certificate.ts';
import { completionCommand } from './completion/completion.ts';
import { doctorCommand } from './doctor/doctor.ts';
import { importDockerCommand } from './import-docker/import-docker.ts';
import { importSwarmCommand } from './import-swarm/import-swarm.ts';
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
import { statusCommand } from './status/status.ts';
import { swarmCommand } from './swarm.ts';
import { upgradeCommand } from './upgrade/upgrade.ts';
import { volumeCommand } from './volume/volume.ts';

/** Returns the command `shoal` with its subcommands. */
export function clientCommand(): Command {
  const program = new Command('shoal')
    .description(
      'Controls a Shoal cluster through its Engine API. For containers, services and nodes, `docker` works too.',
    )
    .version(SHOAL_VERSION, '-v, --version')
    .option('-H, --host <url>', 'address of the daemon: unix:///path, tcp://host:port or ssh://user@host')
    .enablePositionalOptions();
  for (const command of [
    deployCommand(),
    statusCommand(),
    ...localCommands(),
    swarmCommand(),
    nodeCommand(),
    serviceCommand(),
    runCommand(),
    logsCommand(),
    stackCommand(),
    whatIfCommand(),
    routeCommand(),
    networkCommand(),
    certificateCommand(),
    volumeCommand(),
    secretOrConfigCommand('secret'),
    secretOrConfigCommand('config'),
    ...accessCommands(),
    projectCommand(),
    auditCommand(),
    ssoCommand(),
    trustCommand(),
    raftCommand(),
    ...machineCommands(),
    doctorCommand(),
    upgradeCommand(),
    importSwarmCommand(),
    importDockerCommand(),
    completionCommand(),
  ]) {
    for (const inner of command.commands) addAlias(inner);
    program.addCommand(command);
  }
  return program;
}

/** Other names of commands in docker's client. */
const ALIASES: Readonly<Record<string, string>> = { ls: 'list', rm: 'remove' };

function addAlias(command: Command): void {
  const alias = ALIASES[command.name()];
  if (alias !== undefined) command.alias(alias);
}
