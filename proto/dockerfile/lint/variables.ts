import { expandInstruction } from '../expand.ts';
import { alwaysHasDefault } from './from.ts';
import { definedNames } from './instructions.ts';
import { type LintFile, parsedNode, resultOrNothing, similarName, UsedVariables, warn } from './lint-file.ts';
import type { LintWarning } from './rules.ts';

/** Returns the environment variables of a base image; undefined if the image is not known. */
export type EnvOfImage = (name: string) => readonly string[] | undefined;

/** Variables that every step has. */
const ALWAYS = ['PATH', 'HTTP_PROXY', 'HTTPS_PROXY', 'FTP_PROXY', 'NO_PROXY', 'ALL_PROXY'];

/** Warns of undefined variables. Skips stages whose base image is unknown. */
export function* checkVariables(file: LintFile, envOf: EnvOfImage): Iterable<LintWarning> {
  const envOfStages: (readonly string[] | undefined)[] = [];
  for (const { base, parent, triggers, nodes } of file.stages) {
    const inherited = parent === undefined ? (base === 'scratch' ? [] : envOf(base)) : envOfStages[parent];
    // A stage inherits both the variables and the arguments of the stage that it starts from.
    const known = new Set([...(inherited ?? []), ...ALWAYS, ...ALWAYS.map((name) => name.toLowerCase())]);
    for (const node of [...triggers, ...nodes]) {
      if (inherited !== undefined && node.original.includes('$')) yield* checkNode(file, node, known);
      for (const name of definedNames(node)) known.add(name);
    }
    envOfStages.push(inherited && [...known]);
  }
}

function* checkNode(
  { escape: escapeChar }: LintFile,
  node: LintFile['globals'][number],
  known: ReadonlySet<string>,
): Iterable<LintWarning> {
  const parsed = parsedNode(node);
  if (!parsed) return;
  const used = new UsedVariables([...known].map((name) => [name, name]));
  resultOrNothing(() => expandInstruction(parsed, used, escapeChar));
  for (const name of used.missing) {
    if (alwaysHasDefault(node.original, name)) continue;
    const similar = similarName(name, known);
    const hint = similar === undefined ? '' : ` (did you mean $${similar}?)`;
    yield warn('UndefinedVar', `Usage of undefined variable '$${name}'${hint}`, node);
  }
}
