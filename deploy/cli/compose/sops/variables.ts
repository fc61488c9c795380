import { type EnvEntry, envEntriesOf } from '#proto/base/env-file.ts';
import { invalid } from '#proto/base/errors.ts';
import { interpolated, type LookUp, type OnFault } from '../variables/interpolate.ts';

/* Reads decrypted files of variables. Compose cannot, unless they were written to a disk. */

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
  for (const entry of envEntriesOf(text, isRaw)) {
    const { name, written } = entry;
    const fail = (reason: string): never => {
      throw invalid(`${path}: ${name}: ${reason}`);
    };
    values.set(name, isRaw ? written : parseValue(entry, lookUp, fail));
  }
  return values;
}

function parseValue({ value, quotes }: EnvEntry, lookUp: LookUp, onFault: OnFault): string {
  if (quotes === 'single') return value.replaceAll("\\'", "'");
  const unescaped = quotes && value.replace(/\\(.)/g, (whole, char: string) => ESCAPES[char] ?? whole);
  return interpolated(unescaped ?? value, lookUp, onFault);
}
