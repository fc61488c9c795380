import { type CommandWords, quoted, valuedOptions } from './command-words.ts';

/** Returns a completion script for zsh, to be sourced or put into a folder of `$fpath` as `_shoal`. */
export function zshCompletion(commands: readonly CommandWords[]): string {
  const programs = commands.filter(({ path }) => !path.includes(' ')).map(({ path }) => path);
  return `#compdef ${programs.join(' ')}
# Completion for zsh, generated from the definitions of the commands.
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
  local command=\${words[1]:t} option= paths= word
  local -a commands options valued choices
  _shoal_words $command
  for word in "\${(@)words[2,CURRENT-1]}"; do
    if [[ -n $option ]]; then option=
    elif (( \${valued[(Ie)$word]} )); then option=$word
    elif [[ $word != help && -n \${(M)commands:#$word:*} ]]; then
      command+=" $word"
      _shoal_words $command
    fi
  done
  if [[ -z $option && $PREFIX == --*=* ]]; then
    option=\${PREFIX%%=*}
    compset -P '*='
  fi
  if [[ -n $option ]]; then
    paths=
    _shoal_values "$command $option"
    compadd -a choices
  elif [[ $PREFIX == -* ]]; then _describe -o option options; return
  elif (( $#commands )); then _describe command commands; return
  fi
  [[ -z $paths ]] || _files
}

# compinit runs this file as the function itself.
if [[ $funcstack[1] == _shoal ]]; then _shoal "$@"; else compdef _shoal ${programs.join(' ')}; fi
`;
}

function wordsCase({ path, commands, options, takesFiles }: CommandWords): string {
  const described = (name: string, description: string): string =>
    quoted(description === '' ? name : `${name}:${description}`);
  const valued = options.filter(({ value }) => value !== undefined).flatMap(({ names }) => names);
  return [
    `    ${quoted(path)})`,
    `      commands=(${commands.map(({ name, description }) => described(name, description)).join(' ')})`,
    `      options=(${options.flatMap(({ names, description }) => names.map((name) => described(name, description))).join(' ')})`,
    `      valued=(${valued.join(' ')}) paths=${takesFiles ? 'yes' : ''} ;;`,
  ].join('\n');
}

function valueCases(commands: readonly CommandWords[]): string[] {
  return valuedOptions(commands)
    .filter(({ choices, isPath }) => isPath || choices.length > 0)
    .map(({ path, names, choices, isPath }) => {
      const patterns = names.map((name) => quoted(`${path} ${name}`)).join(' | ');
      return `    ${patterns}) ${isPath ? 'paths=yes' : `choices=(${choices.join(' ')})`} ;;`;
    });
}
