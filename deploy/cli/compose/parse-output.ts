import { parse } from 'yaml';
import { invalid } from '#proto/base/errors.ts';
import type { ComposeModel } from './model.ts';

/**
 * Parses YAML that Compose has printed. Numbers stay text, because Compose leaves some texts unquoted that look like numbers
 * to other parsers, such as `0x` with 40 digits. Text that is not UTF-8 becomes a Uint8Array.
 */
export function parseOutput(yaml: string): unknown {
  // Compose prints these as line breaks of YAML 1.1, and the indentation after them would become part of the value.
  if (/[\u2028\u2029]/.test(yaml))
    throw invalid(
      'a value in the Compose files has the separator U+2028 or U+2029: replace it by a line feed',
    );
  return parse(withBlockIndentation(yaml), {
    schema: 'failsafe',
    customTags: ['null', 'bool', 'binary'],
    logLevel: 'error',
  });
}

/** Parses the output of `docker compose config`, which doubles every `$`. */
export function parseModel(yaml: string): ComposeModel {
  return parseOutput(yaml.replaceAll('$$', '$')) as ComposeModel;
}

/** Matches the line that opens a literal block, such as `  - key: |-`. */
const BLOCK_HEADER = /^( *(?:- )*)(.*: )?\|\d?([-+]?)$/;
const INDENT = 2;

/** States the indentation of each literal block. Compose 5 omits it for a text that begins with a line feed and spaces. */
function withBlockIndentation(yaml: string): string {
  let inBlock: string | undefined;
  const lines = yaml.split('\n').map((line) => {
    if (inBlock !== undefined && (line === '' || line.startsWith(inBlock))) return line;
    const [, start, key = '', chomping] = BLOCK_HEADER.exec(line) ?? [];
    inBlock = start === undefined ? undefined : ' '.repeat(start.length + (key === '' ? 0 : INDENT));
    return start === undefined ? line : `${start}${key}|${INDENT}${chomping}`;
  });
  return lines.join('\n');
}
