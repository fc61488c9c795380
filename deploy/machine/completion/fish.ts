import { type CommandWords, type OptionWords, quoted, valuedOptions } from './command-words.ts';

/** Returns a completion script for fish. */
export function fishCompletion(commands: readonly CommandWords[]): string {
  const below = commands.map(({ path }) => path).filter((path) => path.includes(' '));
  const valued = valuedOptions(commands).flatMap(({ path, names }) => names.map((name) => `${path} ${name}`));
  return `# Completion for fish, generated from the definitions of the commands.
set -g __shoal_commands ${below.map(quoted).join(' ')}
set -g __shoal_valued ${valued.map(quoted).join(' ')}

# Succeeds if the words before the cursor select this command.
function __shoal_at
    set -l words (commandline -opc)
    set -l command (string replace -r '.*/' '' -- $words[1])
    set -l option
    for word in $words[2..]
        if test -n "$option"
            set option
        else if contains -- "$command $word" $__shoal_valued
            set option $word
        else if contains -- "$command $word" $__shoal_commands
            set command "$command $word"
        end
    end
    test "$command" = "$argv[1]"
end

${commands.flatMap(completions).join('\n')}
`;
}

function completions({ path, commands, options, takesFiles }: CommandWords): string[] {
  const [program = ''] = path.split(' ');
  const start = `complete -c ${program} -n ${quoted(`__shoal_at '${path}'`)}`;
  return [
    ...(takesFiles ? [] : [`${start} -f`]),
    ...commands.map(({ name, description }) => `${start} -a ${name} -d ${quoted(description)}`),
    ...options.map((option) => `${start} ${flagsOf(option)} -d ${quoted(option.description)}`),
  ];
}

function flagsOf({ names, value }: OptionWords): string {
  const flags = names.map((name) => (name.startsWith('--') ? `-l ${name.slice(2)}` : `-s ${name.slice(1)}`));
  if (value === undefined) return flags.join(' ');
  const choices = value.choices.length > 0 ? ` -a ${quoted(value.choices.join(' '))}` : '';
  return `${flags.join(' ')} ${value.isPath ? '-rF' : '-x'}${choices}`;
}
