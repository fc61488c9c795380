import { type LintFile, warn } from './lint-file.ts';
import type { LintWarning } from './rules.ts';

type Casing = 'lowercase' | 'uppercase' | 'mixed';

function casingOf(word: string): Casing {
  if (word === word.toLowerCase()) return 'lowercase';
  return word === word.toUpperCase() ? 'uppercase' : 'mixed';
}

/** Checks that all instructions are written in the same case. */
export function* checkInstructionCasing({ stages }: LintFile): Iterable<LintWarning> {
  const nodes = stages.flatMap(({ from, nodes }) => [from, ...nodes]);
  const casings = nodes.map(({ name }) => casingOf(name));
  const count = (wanted: Casing): number => casings.filter((casing) => casing === wanted).length;
  const majority = count('lowercase') > count('uppercase') ? 'lowercase' : 'uppercase';
  for (const node of nodes) {
    if (casingOf(node.name) === majority) continue;
    const message = `Command '${node.name}' should match the case of the command majority (${majority})`;
    yield warn('ConsistentInstructionCasing', message, node);
  }
}

/** Checks the keyword AS of FROM instructions, and the names of stages. */
export function* checkStageCasing({ stages }: LintFile): Iterable<LintWarning> {
  for (const { from, name } of stages) {
    const keyword = from.args[1];
    const expected = casingOf(from.name);
    if (keyword !== undefined && expected !== 'mixed' && casingOf(keyword) !== expected)
      yield warn('FromAsCasing', `'${keyword}' and '${from.name}' keywords' casing do not match`, from);
    if (casingOf(name) !== 'lowercase')
      yield warn('StageNameCasing', `Stage name '${name}' should be lowercase`, from);
  }
}
