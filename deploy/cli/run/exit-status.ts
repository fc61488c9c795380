import type { CommanderError } from 'commander';

/** The exit status of `docker run` if the engine failed, and not the command. */
export const NOT_RUN = 125;

/** Ends the process after the help, or after a wrong command line, with a status that is not taken for the command's. */
export function exitForUsage({ code, exitCode }: CommanderError): never {
  if (code === 'commander.unknownOption')
    console.error('If it belongs to the command, put -- before the command.');
  process.exit(exitCode === 0 ? 0 : NOT_RUN);
}
