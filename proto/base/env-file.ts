/* The syntax of files with lines NAME=VALUE, as Compose reads them. Escapes and `$` are left to the caller. */

const RAW_LINE = /^[ \t]*(?:export[ \t]+)?([\w.-]+)[ \t]*=(.*?)\r?$/gm;
/** A value in quotes may have several lines. */
const LINE =
  /^[ \t]*(?:export[ \t]+)?([\w.[\]-]+)[ \t]*[=:]([ \t]*(?:'(?:\\[\s\S]|[^'\\])*'|"(?:\\[\s\S]|[^"\\])*")?.*?)\r?$/gm;

export interface EnvEntry {
  readonly name: string;
  /** Everything after the equals sign. */
  readonly written: string;
  /** Without surrounding white space, quotes and a comment. */
  readonly value: string;
  readonly quotes?: 'single' | 'double';
}

/** Returns the assignments in their order, and skips other lines. In a raw file, each has one line. */
export function envEntriesOf(text: string, isRaw = false): EnvEntry[] {
  const lines = text.replace(/^\uFEFF/, '').matchAll(isRaw ? RAW_LINE : LINE);
  return Array.from(lines, ([, name = '', written = '']) => ({ name, written, ...valueIn(written.trim()) }));
}

function valueIn(written: string): Pick<EnvEntry, 'value' | 'quotes'> {
  const single = /^'((?:\\'|[^'])*)'\s*(#.*)?$/.exec(written)?.[1];
  if (single !== undefined) return { value: single, quotes: 'single' };
  const double = /^"((?:\\.|[^"\\])*)"\s*(#.*)?$/.exec(written)?.[1];
  return double === undefined
    ? { value: written.replace(/ +#.*$/, '') }
    : { value: double, quotes: 'double' };
}
