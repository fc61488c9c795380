import { errorText } from '../cli/context.ts';
import { completeServiceNames } from '../cli/short-names.ts';
import { clientCommand } from '../machine/program.ts';

// A reader such as `head` may close the pipe before the output ends.
process.stdout.on('error', () => process.exit());

try {
  await clientCommand()
    .hook('preAction', (_program, command) => completeServiceNames(command))
    .parseAsync();
} catch (error) {
  console.error(errorText(error));
  process.exitCode = 1;
}
// A slow reader of a pipe would lose the output that is still queued.
for (const stream of [process.stdout, process.stderr])
  if (stream.writableLength > 0) await new Promise((written) => stream.write('', written));
// Without this, an answer that was not read to its end would keep the process waiting.
process.exit();
