import { type CommandWords, quoted, valuedOptions } from './command-words.ts';

/** Returns a completion script for bash 4 or later. It needs no functions of the package bash-completion. */
export function bashCompletion(commands: readonly CommandWords[]): string {
  const programs = commands.filter(({ path }) => !path.includes(' ')).map(({ path }) => path);
  return `# Completion for bash, generated from the definitions of the commands.
_shoal_words() {
  case $1 in
${commands.map(wordsCase).join('\n')}
  esac
}

_shoal_values() {
  case $1 in
${valueCases(commands).join('\n')}
  esac
}

_shoal() {
  local command=\${COMP_WORDS[0]##*/} current=\${COMP_WORDS[COMP_CWORD]}
  local commands= options= valued= choices= paths= option= word
  _shoal_words "$command"
  for word in "\${COMP_WORDS[@]:1:COMP_CWORD-1}"; do
    # bash splits --mode=global into three words.
    if [[ $word == = ]]; then continue
    elif [[ -n $option ]]; then option=
    elif [[ " $valued " == *" $word "* ]]; then option=$word
    elif [[ $word != help && " $commands " == *" $word "* ]]; then
      command+=" $word"
      _shoal_words "$command"
    fi
  done
  [[ $current != = ]] || current=
  if [[ -n $option ]]; then
    paths=
    _shoal_values "$command $option"
  elif [[ $current == -* ]]; then choices=$options paths=
  else choices=$commands
  fi
  [[ -z $paths ]] || compopt -o default
  mapfile -t COMPREPLY < <(compgen -W "$choices" -- "$current")
}

complete -F _shoal ${programs.join(' ')}
`;
}

function wordsCase({ path, commands, options, takesFiles }: CommandWords): string {
  const valued = options.filter(({ value }) => value !== undefined).flatMap(({ names }) => names);
  const variables = {
    commands: commands.map(({ name }) => name),
    options: options.flatMap(({ names }) => names),
    valued,
    paths: takesFiles ? ['yes'] : [],
  };
  const set = Object.entries(variables).map(([name, words]) => `${name}=${quoted(words.join(' '))}`);
  return `    ${quoted(path)}) ${set.join(' ')} ;;`;
}

function valueCases(commands: readonly CommandWords[]): string[] {
  return valuedOptions(commands)
    .filter(({ choices, isPath }) => isPath || choices.length > 0)
    .map(({ path, names, choices, isPath }) => {
      const patterns = names.map((name) => quoted(`${path} ${name}`)).join(' | ');
      return `    ${patterns}) ${isPath ? 'paths=yes' : `choices=${quoted(choices.join(' '))}`} ;;`;
    });
}
