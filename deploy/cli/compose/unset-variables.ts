import { findValues, refuseAt } from './check-keys.ts';
import { type ComposeModel, entryOf } from './model.ts';
import type { Findings } from './project.ts';

/**
 * Refuses the variables that Compose has replaced by empty text, at the keys that use them. `written` is the model before
 * interpolation, and `model` the one after it; either is undefined if Compose could not print it.
 */
export function refuseUnsetVariables(
  names: readonly string[],
  { written, model }: { readonly written: unknown; readonly model: ComposeModel | undefined },
  findings: Findings,
): void {
  for (const name of names) {
    const places = findValues(
      written,
      (value) => typeof value === 'string' && variablesIn(value).includes(name),
    );
    const message = `the variable ${name} is not set: set it in the shell or in .env, or write \${${name}:-} if it may be empty`;
    for (const path of places) if (isDeployed(path, model)) refuseAt(findings, path, message);
    if (places.length === 0) findings.reportFor().refuse('', messageWithoutPlace(name, message));
  }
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
