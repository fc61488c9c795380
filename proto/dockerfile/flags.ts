import { suggestion } from './suggestion.ts';

/** The type of an instruction's flag. `text` and `list` need a value (`--name=value`); `bool` does not. */
export type FlagKind = 'text' | 'list' | 'bool';

export interface InstructionFlags {
  /** Undefined if the flag is absent or empty. */
  text(name: string): string | undefined;
  list(name: string): readonly string[];
  bool(name: string): boolean | undefined;
}

/** Parses the flags of an instruction. Throws an Error for unknown, repeated or incomplete flags. */
export function readFlags(
  flags: readonly string[],
  known: Readonly<Record<string, FlagKind>>,
): InstructionFlags {
  const found = new Map<string, string[]>();
  for (const flag of flags) {
    const equals = flag.indexOf('=');
    const name = flag.slice(2, equals < 0 ? undefined : equals);
    const kind = Object.hasOwn(known, name) ? known[name] : undefined;
    if (kind === undefined) throw new Error(`unknown flag: --${name}${suggestion(name, Object.keys(known))}`);
    if (kind !== 'list' && found.has(name)) throw new Error(`duplicate flag specified: --${name}`);
    found.getOrInsert(name, []).push(flagValue(flag, equals, kind));
  }
  return {
    text: (name) => found.get(name)?.[0] || undefined,
    list: (name) => found.get(name) ?? [],
    bool: (name) => (found.has(name) ? found.get(name)?.[0] === 'true' : undefined),
  };
}

function flagValue(flag: string, equals: number, kind: FlagKind): string {
  const value = equals < 0 ? undefined : flag.slice(equals + 1);
  if (kind !== 'bool') {
    if (value === undefined) throw new Error(`missing a value on flag: ${flag}`);
    return value;
  }
  if (value === '') throw new Error(`missing a value on flag: ${flag.slice(0, equals)}`);
  const lowercaseValue = (value ?? 'true').toLowerCase();
  if (lowercaseValue === 'true' || lowercaseValue === 'false') return lowercaseValue;
  throw new Error(`expecting boolean value for flag ${flag.slice(0, equals)}, not: ${value}`);
}
