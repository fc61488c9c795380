import { interpolated } from '../project-files.ts';

/* Reads decrypted files of variables. Compose cannot, unless they were written to a disk. */

const LINE = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=(.*?)\r?$/gm;
const ESCAPES: Readonly<Record<string, string>> = {
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
  $: '$$',
};

interface FileOpts {
  readonly isRaw?: boolean | undefined;
  /** The variables of earlier files. The file's own win, as in Compose 5; Compose 2 prefers these. */
  readonly earlier?: readonly (readonly [string, string])[];
}

/**
 * Returns the variables as Compose would read them. One thing differs: `$NAME` of a variable that is not set stays, as with
 * `sops exec-env`, where Compose would cut it out of a password.
 */
export function parseVariables(
  text: string,
  outer: NodeJS.ProcessEnv,
  { isRaw = false, earlier = [] }: FileOpts = {},
): Map<string, string> {
  const values = new Map<string, string>();
  const before = new Map(earlier);
  const lookUp = (name: string): string | undefined =>
    (Object.hasOwn(outer, name) ? outer[name] : undefined) ?? values.get(name) ?? before.get(name);
  for (const [, name = '', written = ''] of text.matchAll(LINE))
    values.set(name, isRaw ? written : parseValue(written.trim(), lookUp));
  return values;
}

function parseValue(written: string, lookUp: (name: string) => string | undefined): string {
  const single = /^'((?:\\'|[^'])*)'\s*(#.*)?$/.exec(written)?.[1];
  if (single !== undefined) return single.replaceAll("\\'", "'");
  const double = /^"((?:\\.|[^"\\])*)"\s*(#.*)?$/.exec(written)?.[1];
  const unescaped = double?.replace(/\\(.)/g, (whole, char: string) => ESCAPES[char] ?? whole);
  return interpolated(unescaped ?? written.replace(/ +#.*$/, ''), lookUp);
}
