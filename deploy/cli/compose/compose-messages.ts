import { stripVTControlCharacters } from 'node:util';
import { maybeParseJson } from '#proto/base/json.ts';

/** What Compose has written to its standard error. */
interface ComposeMessages {
  readonly unsetVariables: readonly string[];
  readonly warnings: readonly string[];
  /** The text that is no warning. */
  readonly error: string;
}

const LOG_LINE = /^time="[^"]*" level=(\w+) msg=("(?:[^"\\]|\\.)*"|\S*)/;
const UNSET = /^The "?([^"\s]+)"? variable is not set/;
/** Compose warns of the keys that only Swarm applies. Shoal applies most of them, and reports the others itself. */
const NEEDLESS = /`version` is obsolete|\bSwarm\b/;

/** Errors in which Compose quotes a value, which may be a password, each with its replacement. */
const QUOTED_VALUES: readonly (readonly [RegExp, string])[] = [
  [/(unterminated quoted value).*/s, '$1'],
  [
    /unexpected character .* in variable name.*/s,
    'expected NAME=VALUE, in a file of variables that is saved as UTF-8',
  ],
  [/(variable) '.*' (contains whitespaces).*/s, 'the name of a $1 $2'],
  [/Invalid template: .*/s, 'a value has an invalid variable: put it in single quotes'],
  [
    /(invalid interpolation format for \S+?)\.?\s+You may need to escape.*/s,
    '$1: write $$$$ for the character $$',
  ],
];

export function readMessages(stderr: string): ComposeMessages {
  const lines = stripVTControlCharacters(stderr).split('\n').map(parseLine);
  const warnings = [...new Set(lines.filter(({ isWarning }) => isWarning).map(({ text }) => text))];
  const errors = lines.filter(({ isWarning }) => !isWarning).map(({ text }) => text);
  return {
    unsetVariables: warnings.flatMap((text) => UNSET.exec(text)?.[1] ?? []),
    warnings: warnings.filter((text) => !UNSET.test(text) && !NEEDLESS.test(text)),
    error: QUOTED_VALUES.reduce((text, [quote, rest]) => text.replace(quote, rest), errors.join('\n').trim()),
  };
}

function parseLine(line: string): { isWarning: boolean; text: string } {
  const [, level, quoted] = LOG_LINE.exec(line) ?? [];
  if (quoted === undefined) return { isWarning: false, text: line };
  const text = maybeParseJson(quoted);
  return {
    isWarning: level === 'warning' || level === 'info',
    text: typeof text === 'string' ? text : quoted,
  };
}
