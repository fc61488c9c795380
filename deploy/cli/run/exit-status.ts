import { constants } from 'node:os';
import type { CommanderError } from 'commander';
import { isClosedPipe } from '#proto/base/errors.ts';

/** The exit status of `docker run` if the engine failed, and not the command. */
export const NOT_RUN = 125;

/** Returns the exit status that a shell shows for a program which this signal has ended. */
export function statusOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

/** Returns the exit status after a write of the output has failed. Scripts often tolerate that of a closed pipe. */
export function statusAfterWrite(error: NodeJS.ErrnoException): number {
  return isClosedPipe(error) ? statusOf('SIGPIPE') : NOT_RUN;
}

/** Ends the process after the help, or after a wrong command line, with a status that is not taken for the command's. */
export function exitForUsage({ code, exitCode }: CommanderError): never {
  if (code === 'commander.unknownOption')
    console.error('If it belongs to the command, put -- before the command.');
  process.exit(exitCode === 0 ? 0 : NOT_RUN);
}
