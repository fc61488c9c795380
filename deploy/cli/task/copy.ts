import { Command } from 'commander';
import { invalid } from '#proto/base/errors.ts';
import { clientFor } from '../context.ts';
import { withProgress } from '../progress/waiting.ts';
import { withProjectOptions } from '../stack/project-options.ts';
import { type ChoiceOpts, chooseReplicas, chooseTask, indexOption, nodeOption } from './choose.ts';
import type { CopyOpts } from './copy-paths.ts';

const NOTE = `
A copy to a service goes to all its replicas, and a copy from it comes from the first.
A target that is a directory receives the source under its own name; a source that ends in /. is only its content.
The local path - is a tar archive on standard input or output.`;

/** `shoal service cp`. */
export function addCopy(service: Command): void {
  service.addCommand(copyCommand());
}

/** `shoal cp`. */
export function copyCommand(): Command {
  return withProjectOptions(new Command('cp'))
    .arguments('<source> <target>')
    .description('Copy a file or directory from or to SERVICE[.SLOT]:PATH, on any node')
    .option('-a, --archive', 'copies in the container belong to its user, or without one keep their owners')
    .option('-L, --follow-link', 'if the source is a symbolic link, copy its target')
    .addOption(indexOption())
    .addOption(nodeOption())
    .addHelpText('after', NOTE)
    .action(async (source: string, target: string, opts: ChoiceOpts & CopyOpts, command: Command) => {
      if (source === '' || target === '')
        throw invalid(
          `the ${source === '' ? 'source' : 'target'} is empty: give a path, or . for the current directory`,
        );
      const [from, to] = [inTask(source), inTask(target)];
      const remote = from ?? to;
      if (remote === undefined || (from && to))
        throw invalid('one of source and target must be SERVICE[.SLOT]:PATH, and the other a local path');
      const client = clientFor(command);
      const { name, path } = remote;
      await withProgress(
        'copying',
        from
          ? (await import('./download.ts')).download(
              { client, id: await chooseTask(client, name, opts) },
              path,
              target,
              opts,
            )
          : (await import('./upload.ts')).upload(
              source,
              { client, replicas: await chooseReplicas(client, name, opts), path },
              opts,
            ),
      );
    });
}

/** A local path with a colon begins with `.` or `/`. */
function inTask(argument: string): { readonly name: string; readonly path: string } | undefined {
  const [, name, path] = /^([^./:][^/:]*):(.+)$/s.exec(argument) ?? [];
  return name === undefined || path === undefined ? undefined : { name, path };
}
