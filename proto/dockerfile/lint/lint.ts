import { readDockerfile } from '../instruction-parser.ts';
import { checkInstructionCasing, checkStageCasing } from './casing.ts';
import { checkDescriptions } from './descriptions.ts';
import { checkBaseNames, checkPlatforms, checkStageNames } from './from.ts';
import {
  checkCommands,
  checkContinuations,
  checkInstructions,
  checkRepeated,
  checkWorkdirs,
} from './instructions.ts';
import { type LintFile, lintFileOf, type TriggersOfImage } from './lint-file.ts';
import { EXPERIMENTAL, type LintWarning, type RuleName } from './rules.ts';
import { checkVariables, type EnvOfImage } from './variables.ts';

export interface LintOpts {
  readonly envOf: EnvOfImage;
  readonly triggersOf?: TriggersOfImage;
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
export function lint(text: string, { envOf, triggersOf, needed, check }: LintOpts): LintResult {
  readDockerfile(text);
  const file = lintFileOf(text, triggersOf);
  const options = optionsIn(check ?? checkLine(file.lines));
  const [skipped, wanted] = [options.get('skip') ?? [], options.get('experimental') ?? []];
  const isNeeded = (line: number): boolean => {
    const stage = file.stages.findLastIndex(({ from }) => from.startLine <= line);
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
