import { errorMonitor } from 'node:events';
import { isClosedPipe } from '#proto/base/errors.ts';
import { loadProgram, neededBy, UnknownCommand, withHelpAsOption } from '../machine/program.ts';

process.stdout.on('error', () => process.exit());
// This listener stays when `exec` and `run` replace the one above.
(process.stdout as NodeJS.EventEmitter).once(errorMonitor, (error: NodeJS.ErrnoException) => {
  if (isClosedPipe(error)) return;
  console.error(`cannot write the output: ${error.message}`);
  process.once('exit', (status) => {
    process.exitCode = status || 1;
  });
});

try {
  const words = process.argv.slice(2);
  const shoal = (await loadProgram(neededBy(words)))();
  await shoal
    .hook('preSubcommand', async (program) => {
      if (process.stdout.isTTY)
        await (await import('../machine/guesses/beside-project.ts')).maybeExplain(program.args);
    })
    .hook('preAction', async (program, command) => {
      const { context } = program.opts<{ context?: string }>();
      if (context) (await import('../cli/next-commands.ts')).suggestContext(context);
      if (command.args.length === 0) return;
      await (await import('../cli/short-names.ts')).completeServiceNames(command);
      if (command.parent?.name() === 'volume')
        await (await import('../cli/volume/short-names.ts')).completeVolumeNames(command);
    })
    .parseAsync(withHelpAsOption(shoal, words), { from: 'user' });
} catch (error) {
  console.error((await import('../cli/error-text.ts')).errorText(error));
  if (error instanceof UnknownCommand) {
    const { adviceFor } = await import('../machine/guesses/suggest.ts');
    console.error(adviceFor((await loadProgram(() => true))(), error.group, error.words));
  }
  process.exitCode = 1;
}
// A slow reader of a pipe would lose the output that is still queued.
for (const stream of [process.stdout, process.stderr])
  if (stream.writableLength > 0) await new Promise((written) => stream.write('', written));
// A stream reports a failed write only in the next tick.
await new Promise((reported) => process.nextTick(reported));
// Without this, a response that was not read to its end would keep the process waiting.
process.exit();
