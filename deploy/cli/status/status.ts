import { Command } from 'commander';
import { callApi } from '#proto/api/client.ts';
import { clientFor, errorText } from '../context.ts';
import { printJson } from '../output.ts';
import { printable } from '../printable.ts';
import { statusLines } from './text.ts';

/** The exit statuses of the Monitoring Plugins, which Nagios, Icinga and others expect. */
const EXIT_STATUS = { ok: 0, warning: 1, error: 2, unknown: 3 } as const;

/** `shoal status`: shows what is wrong now, and then the cluster in a few lines. */
export function statusCommand(): Command {
  return new Command('status')
    .description('Show what is wrong now, with causes and next commands')
    .option('--all', 'list all problems and stacks, not only the first that fit a screen', false)
    .option('--json', 'print the reply of the API', false)
    .option('-q, --quiet', 'print nothing', false)
    .addHelpText(
      'after',
      '\nThe exit status is 0 without problems, 1 with warnings, 2 with errors, and 3 if no manager answers.',
    )
    .action(async (opts: { all: boolean; json: boolean; quiet: boolean }, command: Command) => {
      try {
        const status = await callApi(clientFor(command), 'GET /shoal/status');
        process.exitCode = EXIT_STATUS[status.Level];
        if (opts.json) printJson(status);
        else if (!opts.quiet)
          console.log(
            statusLines(status, Date.now(), opts.all)
              .map((line) => printable(line))
              .join('\n'),
          );
      } catch (error) {
        console.error(errorText(error));
        process.exitCode = EXIT_STATUS.unknown;
      }
    });
}
