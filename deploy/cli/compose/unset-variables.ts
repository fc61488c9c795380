import { findValues, refuseAt } from './check-keys.ts';
import { type ComposeModel, entryOf } from './model.ts';
import type { Findings } from './project.ts';

interface Interpolation {
  /** The model before the interpolation; undefined if Compose could not print it. */
  readonly written: unknown;
  /** The model after it; undefined if Compose has failed. */
  readonly model: ComposeModel | undefined;
  /** Those of `variablesWithNestedDefaults` that are set. */
  readonly values: ReadonlyMap<string, string>;
}

/** Matches a variable whose default has other variables, which may have such defaults, too. */
const NESTED_DEFAULT = /\$\{(\w+)(:?)-(?=[^{}]*\$)(?:[^{}]|\{(?:[^{}]|\{[^{}]*\})*\})*\}/g;

/** Compose 2 warns of an unset variable in a default even if that default is not needed. */
export function variablesWithNestedDefaults(written: unknown): string[] {
  return [...JSON.stringify(written ?? '').matchAll(NESTED_DEFAULT)].flatMap(([, name]) => name ?? []);
}

/** Refuses the variables that Compose has replaced by empty text, at the keys that use them. */
export function refuseUnsetVariables(
  names: readonly string[],
  { written, model, values }: Interpolation,
  findings: Findings,
): void {
  for (const name of names) {
    const placesIn = (part: (text: string) => string): (readonly string[])[] =>
      findValues(written, (value) => typeof value === 'string' && variablesIn(part(value)).includes(name));
    const message = `the variable ${name} is not set: set it in the shell or in .env, or write \${${name}:-} if it may be empty`;
    for (const path of placesIn((text) => withoutUnusedDefaults(text, values)))
      if (isDeployed(path, model)) refuseAt(findings, path, message);
    if (placesIn((text) => text).length === 0)
      findings.reportFor().refuse('', messageWithoutPlace(name, message));
  }
}

function withoutUnusedDefaults(text: string, values: ReadonlyMap<string, string>): string {
  return text.replace(NESTED_DEFAULT, (whole, name: string, colon: string) => {
    const isSet = colon === '' ? values.has(name) : Boolean(values.get(name));
    return isSet ? '' : whole;
  });
}

/** Returns the variables that the text uses without a default. */
function variablesIn(text: string): string[] {
  return [...text.matchAll(/\$(?:\$|(\w+)|\{(\w+)\})/g)].flatMap(([, bare, braced]) => bare ?? braced ?? []);
}

/** Compose also interpolates extensions, services of other profiles, and the objects that only those use. */
function isDeployed(
  [section = '', name = '', key = '']: readonly string[],
  model: ComposeModel | undefined,
): boolean {
  if (section.startsWith('x-') || key.startsWith('x-')) return false;
  if (model === undefined || !isSection(section)) return true;
  return entryOf<unknown>(model[section], name) !== undefined;
}

function isSection(key: string): key is Exclude<keyof ComposeModel, 'name'> {
  return ['services', 'networks', 'volumes', 'secrets', 'configs'].includes(key);
}

/** In a file of variables, what looks like a name may be the part of a password that follows a `$`. */
function messageWithoutPlace(name: string, message: string): string {
  const wayOut = 'In .env or an env_file, put a value that contains the character $ in single quotes';
  if (/^[A-Z][A-Z0-9_]*$/.test(name)) return `${message}. ${wayOut}`;
  return `a variable that begins with $${name.charAt(0)} is not set; \`docker compose config --quiet\` shows its name. ${wayOut}`;
}
