import { errorText } from '../cli/context.ts';
import { clientCommand } from '../cli/program.ts';

// A reader such as `head` may close the pipe before the output ends.
process.stdout.on('error', () => process.exit());

try {
  await clientCommand().parseAsync();
} catch (error) {
  console.error(errorText(error));
  process.exitCode = 1;
}
// Without this, an answer that was not read to its end would keep the process waiting.
process.exit();
