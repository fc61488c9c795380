import { invalid } from '#proto/base/errors.ts';
import { interpolated, type LookUp, type OnFault } from '../variables/interpolate.ts';

/* Reads decrypted files of variables. Compose cannot, unless they were written to a disk. */

const RAW_LINE = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=(.*?)\r?$/gm;
/** A value in quotes may have several lines. */
const LINE =
  /^[ \t]*(?:export[ \t]+)?([\w.[\]-]+)[ \t]*[=:]([ \t]*(?:'(?:\\[\s\S]|[^'\\])*'|"(?:\\[\s\S]|[^"\\])*")?.*?)\r?$/gm;
const ESCAPES: Readonly<Record<string, string>> = {
  a: '\x07',
  b: '\b',
  f: '\f',
  v: '\v',
  n: '\n',
  r: '\r',
  t: '\t',
  '"': '"',
  '\\': '\\',
  $: '$$',
};

interface FileOpts {
  /** For errors. */
  readonly path: string;
  readonly isRaw?: boolean | undefined;
  /** The variables of earlier files. The file's own win, as in Compose 5; Compose 2 prefers these. */
  readonly earlier?: readonly (readonly [string, string])[];
}

/**
 * Returns the variables as Compose would read them. One thing differs: `$NAME` of a variable that is not set stays, as with
 * `sops exec-env`, where Compose would cut it out of a password. Throws INVALID_ARGUMENT where Compose's interpolation fails.
 */
export function parseVariables(
  text: string,
  outer: NodeJS.ProcessEnv,
  { path, isRaw = false, earlier = [] }: FileOpts,
): Map<string, string> {
  const values = new Map<string, string>();
  const before = new Map(earlier);
  const lookUp = (name: string): string | undefined =>
    (Object.hasOwn(outer, name) ? outer[name] : undefined) ?? values.get(name) ?? before.get(name);
  for (const [, name = '', written = ''] of text.replace(/^\uFEFF/, '').matchAll(isRaw ? RAW_LINE : LINE)) {
    const fail = (reason: string): never => {
      throw invalid(`${path}: ${name}: ${reason}`);
    };
    values.set(name, isRaw ? written : parseValue(written.trim(), lookUp, fail));
  }
  return values;
}

function parseValue(written: string, lookUp: LookUp, onFault: OnFault): string {
  const single = /^'((?:\\'|[^'])*)'\s*(#.*)?$/.exec(written)?.[1];
  if (single !== undefined) return single.replaceAll("\\'", "'");
  const double = /^"((?:\\.|[^"\\])*)"\s*(#.*)?$/.exec(written)?.[1];
  const unescaped = double?.replace(/\\(.)/g, (whole, char: string) => ESCAPES[char] ?? whole);
  return interpolated(unescaped ?? written.replace(/ +#.*$/, ''), lookUp, onFault);
}
