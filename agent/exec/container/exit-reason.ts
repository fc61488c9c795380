import { constants } from 'node:os';
import { stripVTControlCharacters } from 'node:util';
import { FAULT_WORDS } from '#proto/types/states.ts';
import type { HealthState } from '../../core/containers/container-types.ts';
import type { ContainerExit } from '../../core/engine.ts';

/** If a signal ends a process, conmon and shells report 128 plus the signal number as the exit code. */
const BY_SIGNAL = 128;
const KILLED = BY_SIGNAL + constants.signals.SIGKILL;
const CODES: Readonly<Record<number, string>> = {
  126: 'the code of shells for a command that cannot be executed',
  127: 'the code of shells for a command that was not found',
  // The engine also records this code if the real exit code is unknown.
  [KILLED]: 'ended by SIGKILL, or by a restart of its node',
};

/** The output of health checks and hooks is shortened, as all managers store the task's error. The cause is usually at its start or end. */
const OUTPUT_HEAD_CHARS = 100;
const OUTPUT_TAIL_CHARS = 200;

/** Returns what is known about the end of a container beyond its exit code. */
export function exitReason({ exitCode, oomKilled, error }: ContainerExit): string | undefined {
  if (oomKilled && exitCode === KILLED) return `container was killed${FAULT_WORDS['out-of-memory']}`;
  // The kernel killed another process of the container, perhaps long before.
  if (oomKilled && exitCode !== 0)
    return `a process of the container was killed before${FAULT_WORDS['out-of-memory']}`;
  const signal = Object.entries(constants.signals).find(([, number]) => BY_SIGNAL + number === exitCode);
  return error ?? CODES[exitCode] ?? (signal && `ended by ${signal[0]}`);
}

/** Returns Docker's message for a container stopped as unhealthy, followed by the result of its last failed check. */
export function unhealthyReason(health: HealthState | undefined): string {
  const reason = FAULT_WORDS.unhealthy;
  const last = health?.Log.findLast(({ ExitCode }) => ExitCode !== 0);
  if (last === undefined) return reason;
  const output = shortened(oneLine(last.Output));
  // A check that timed out or could not be started has no exit code; its output says what happened.
  if (last.ExitCode < 0) return `${reason}: ${output}`;
  return `${reason}: health check exited with ${last.ExitCode}${output === '' ? ' and no output' : `: ${output}`}`;
}

/** Removes control characters, line breaks and invalid UTF-8, which would disturb a terminal or a table. */
export function oneLine(text: string): string {
  return stripVTControlCharacters(text)
    .replace(/[\s\p{C}\uFFFD]+/gu, ' ')
    .trim();
}

export function shortened(text: string): string {
  const chars = [...text];
  if (chars.length <= OUTPUT_HEAD_CHARS + OUTPUT_TAIL_CHARS) return text;
  return `${chars.slice(0, OUTPUT_HEAD_CHARS).join('')} … ${chars.slice(-OUTPUT_TAIL_CHARS).join('')}`;
}
