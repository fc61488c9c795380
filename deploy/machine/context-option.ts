import { type Command, Option } from 'commander';
import { invalid } from '#proto/base/errors.ts';
import { pathOf, treeOf } from '../cli/help/tree.ts';

export const CONTEXT_HELP = 'the cluster to use, by its Docker context';

/** The commands that refuse --context, with the reasons. */
const WITHOUT_CLUSTER: Readonly<Record<string, string>> = {
  up: 'starts a trial cluster on this machine. To deploy a project, run "shoal deploy"',
  down: 'removes a trial cluster from this machine. To remove a project, run "shoal stack rm"',
  install: 'installs the client on this machine',
  completion: 'only prints a script',
  'raft dump': 'reads the files of this machine',
  'import-swarm': 'only reads a Docker Swarm. Name its context with --from',
  'cluster create': 'creates a new cluster, and names its context after the first server',
};

/** Lets --context stand before or after any command. The program holds the value, so that groups see it too. */
export function addContextOption(program: Command): void {
  const given = new Set<string>();
  for (const command of treeOf(program)) {
    if (!command.options.some(({ long }) => long === '--context'))
      command.addOption(
        new Option('--context <name>', CONTEXT_HELP).hideHelp(pathOf(command) in WITHOUT_CLUSTER),
      );
    command.on('option:context', (name: string) => given.add(name));
  }
  program.hook('preAction', (_program, command) => {
    if (given.size === 0) return refuseLateContext(command, program.args);
    const context = onlyContext(given, command);
    // `shoal login` reads its own option, as the name of the context to write.
    for (const each of [program, command]) each.setOptionValue('context', context);
  });
}

/** `exec` and `run` pass the last words to the container, so the command would run on another cluster than was named. */
function refuseLateContext(command: Command, words: readonly string[]): void {
  const first = words.find((word) => /^--$|^--context(=|$)/.test(word));
  if (['exec', 'run'].includes(pathOf(command)) && first !== undefined && first !== '--')
    command.error(
      'error: put --context before the service. If it is an option of the command in the container, put -- before that command',
    );
}

/** Throws if the command would ignore one of the contexts. */
function onlyContext(given: ReadonlySet<string>, command: Command): string | undefined {
  const path = pathOf(command);
  if (path in WITHOUT_CLUSTER)
    throw invalid(`"shoal ${path}" takes no --context: it ${WITHOUT_CLUSTER[path]}`);
  const names = [...new Set([...given, ...(path === 'logout' ? command.args : [])])];
  if (names.length > 1) throw invalid(`--context: expected one context, found ${names.join(' and ')}`);
  return names[0];
}
