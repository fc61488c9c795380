import { expandInstruction } from '../expand.ts';
import { readDockerfile } from '../instruction-parser.ts';
import { checkDescriptions } from './descriptions.ts';
import { alwaysHasDefault, checkBaseNames, checkPlatforms, checkStageNames } from './from.ts';
import {
  checkCommands,
  checkContinuations,
  checkInstructions,
  checkRepeated,
  checkWorkdirs,
  definedNames,
} from './instructions.ts';
import {
  type LintFile,
  type LintFileOpts,
  lintFileOf,
  parsedNode,
  resultOrNothing,
  similarName,
  UsedVariables,
  warn,
} from './lint-file.ts';
import { EXPERIMENTAL, type LintWarning, type RuleName } from './rules.ts';

export interface LintOpts extends LintFileOpts {
  readonly envOf: EnvOfImage;
  /** Indexes of the stages that the build needs; default: all. */
  readonly needed?: readonly number[] | undefined;
  /** Overrides the Dockerfile's `# check=…` directive, and has the same syntax: `skip=RULE,RULE;error=true`. */
  readonly check?: string | undefined;
}

export interface LintResult {
  readonly warnings: readonly LintWarning[];
  /** Whether warnings fail the build (`error=true`). */
  readonly isStrict: boolean;
}

/** Larger Dockerfiles are not checked, as some checks compare every instruction with all others. */
const INSTRUCTIONS_MAX = 2_000;

/** Rules that BuildKit applies only to the stages that it builds. */
const NEEDED_ONLY: readonly RuleName[] = [
  'ExposeInvalidFormat',
  'ExposeProtoCasing',
  'JSONArgsRecommended',
  'LegacyKeyValueFormat',
  'MultipleInstructionsDisallowed',
  'SecretsUsedInArgOrEnv',
  'UndefinedVar',
  'WorkdirRelativePath',
];

type Check = (file: LintFile, envOf: EnvOfImage) => Iterable<LintWarning>;

const CHECKS: readonly Check[] = [
  checkContinuations,
  checkInstructionCasing,
  checkStageCasing,
  checkStageNames,
  checkBaseNames,
  checkPlatforms,
  checkInstructions,
  checkRepeated,
  checkCommands,
  checkWorkdirs,
  checkVariables,
  checkDescriptions,
];

/**
 * Applies Docker's build checks to a Dockerfile and returns the warnings by line. Throws the errors of readDockerfile()
 * if it is invalid. Pure.
 */
export function lint(text: string, { envOf, needed, check, ...fileOpts }: LintOpts): LintResult {
  readDockerfile(text);
  const file = lintFileOf(text, fileOpts);
  const options = optionsIn(check ?? checkLine(file.lines));
  const [skipped, wanted] = [options.get('skip') ?? [], options.get('experimental') ?? []];
  const isNeeded = (line: number): boolean => {
    const stage = file.stages.findLastIndex(({ from }) => from.startLine <= line);
    if (file.stages[stage]?.isContext) return false;
    return stage < 0 || (needed?.includes(stage) ?? true);
  };
  const applies = ({ rule, start }: LintWarning): boolean =>
    (!NEEDED_ONLY.includes(rule) || isNeeded(start)) &&
    !isIn(skipped, rule) &&
    (!EXPERIMENTAL.includes(rule) || isIn(wanted, rule));
  const size = file.stages.reduce((sum, { nodes }) => sum + nodes.length + 1, file.globals.length);
  const checks = size > INSTRUCTIONS_MAX ? [] : CHECKS;
  const warnings = checks.flatMap((one) => [...one(file, envOf)]).filter(applies);
  return {
    warnings: warnings.sort((a, b) => a.start - b.start || (a.rule < b.rule ? -1 : 1)),
    isStrict: /^(1|t|true)$/i.test(options.get('error')?.[0] ?? ''),
  };
}

function isIn(rules: readonly string[], rule: string): boolean {
  return rules.includes('all') || rules.includes(rule);
}

/** Returns the value of the directive `# check=` in the comments at the start of the file. */
function checkLine(lines: readonly string[]): string {
  for (const line of lines) {
    const [, name = '', value = ''] = /^\s*#\s*([a-z]+)\s*=\s*(.*?)\s*$/i.exec(line) ?? [];
    if (name === '') return '';
    if (name.toLowerCase() === 'check') return value;
  }
  return '';
}

function optionsIn(text: string): Map<string, string[]> {
  const parts = text.split(';').map((part) => part.split('='));
  return new Map(
    parts.map(([key = '', values = '']) => [key.trim(), values.split(',').map((value) => value.trim())]),
  );
}

type Casing = 'lowercase' | 'uppercase' | 'mixed';

function casingOf(word: string): Casing {
  if (word === word.toLowerCase()) return 'lowercase';
  return word === word.toUpperCase() ? 'uppercase' : 'mixed';
}

/** Checks that all instructions are written in the same case. */
function* checkInstructionCasing({ stages }: LintFile): Iterable<LintWarning> {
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
function* checkStageCasing({ stages }: LintFile): Iterable<LintWarning> {
  for (const { from, name } of stages) {
    const keyword = from.args[1];
    const expected = casingOf(from.name);
    if (keyword !== undefined && expected !== 'mixed' && casingOf(keyword) !== expected)
      yield warn('FromAsCasing', `'${keyword}' and '${from.name}' keywords' casing do not match`, from);
    if (casingOf(name) !== 'lowercase')
      yield warn('StageNameCasing', `Stage name '${name}' should be lowercase`, from);
  }
}

/** Returns the environment variables of a base image or build context; undefined if it is not known. */
type EnvOfImage = (name: string) => readonly string[] | undefined;

/** Variables that every instruction has. */
const ALWAYS = ['PATH', 'HTTP_PROXY', 'HTTPS_PROXY', 'FTP_PROXY', 'NO_PROXY', 'ALL_PROXY'];

/** Warns of undefined variables. Skips stages whose base image is unknown. */
function* checkVariables(file: LintFile, envOf: EnvOfImage): Iterable<LintWarning> {
  const envOfStages: (readonly string[] | undefined)[] = [];
  for (const { name: stageName, base, parent, triggers, nodes, isContext } of file.stages) {
    const inherited = parent === undefined ? (base === 'scratch' ? [] : envOf(base)) : envOfStages[parent];
    // A stage inherits both the variables and the arguments of the stage that it starts from.
    const known = new Set([...(inherited ?? []), ...ALWAYS, ...ALWAYS.map((name) => name.toLowerCase())]);
    for (const node of [...triggers, ...nodes]) {
      if (inherited !== undefined && node.original.includes('$')) yield* checkNode(file, node, known);
      for (const name of definedNames(node)) known.add(name);
    }
    envOfStages.push(isContext ? envOf(stageName.toLowerCase()) : inherited && [...known]);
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
