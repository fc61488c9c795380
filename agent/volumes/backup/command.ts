import type { Clock } from '#proto/base/clock.ts';
import { refused } from '#proto/base/errors.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { volumeSettingsOf } from '#proto/types/settings/read.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { shellArgvOf } from '#proto/types/volumes/shell.ts';

/** A running container of a task. */
export interface TaskShell {
  readonly name: string;
  readonly taskId: TaskId | undefined;
  /** Runs a program to its end. If the signal aborts, kills it and its children. */
  run(
    argv: readonly string[],
    outputBytesMax: number,
    signal: AbortSignal,
  ): Promise<{ readonly exitCode: number; readonly output: string }>;
}

const COMMAND_MS_MAX = 3_600_000;
const OUTPUT_BYTES_MAX = 64 * 1024;
/** The error is stored by the managers. A program's last words name the cause. */
const SHOWN_CHARS_MAX = 500;
const CONSEQUENCES = {
  backupCommand: '. Nothing was backed up: correct the command',
  restoreCommand: '',
} as const;

/** Runs a command of the volume's labels, if it has one. Throws with its output if it fails or takes longer than an hour. */
export async function runCommand(
  setting: keyof typeof CONSEQUENCES,
  volume: Pick<AssignedVolume, 'settings'>,
  { task, clock }: { readonly task: TaskShell | undefined; readonly clock: Pick<Clock, 'timer'> },
  signal: AbortSignal,
): Promise<void> {
  const { [setting]: command, commandService } = volumeSettingsOf({ labels: volume.settings });
  const { label } = VOLUME_SETTINGS[setting];
  if (!command) return;
  if (task === undefined)
    throw refused(
      `no task${commandService ? ` of ${commandService}` : ''} runs in which ${label} could run: start the service, name another with ${VOLUME_SETTINGS.commandService.label}, or remove that label`,
    );
  const timeout = new AbortController();
  const cancel = clock.timer(COMMAND_MS_MAX, () => timeout.abort(new Error('the time limit has passed')));
  const { exitCode, output } = await task
    .run(shellArgvOf(command), OUTPUT_BYTES_MAX, AbortSignal.any([signal, timeout.signal]))
    .finally(cancel);
  signal.throwIfAborted();
  if (exitCode === 0 && !timeout.signal.aborted) return;
  const how = timeout.signal.aborted ? 'was stopped after an hour' : `has failed with exit code ${exitCode}`;
  const lastWords =
    output
      .replace(/\p{Cc}+/gu, ' ')
      .trim()
      .slice(-SHOWN_CHARS_MAX) || 'no output';
  throw refused(`${label} ${how} in task ${task.name} (${lastWords})${CONSEQUENCES[setting]}`);
}
