import { parseReference } from '../../image/reference.ts';
import { expandWord } from '../shell-words.ts';
import {
  type LintFile,
  type LintStage,
  resultOrNothing,
  similarName,
  UsedVariables,
  warn,
} from './lint-file.ts';
import type { LintWarning } from './rules.ts';

const RESERVED = ['context', 'scratch'];

/** Checks the names of stages. */
export function* checkStageNames({ stages }: LintFile): Iterable<LintWarning> {
  const seen = new Set<string>();
  for (const { from, name } of stages) {
    const plain = name.toLowerCase();
    if (plain === '') continue;
    if (RESERVED.includes(plain)) {
      const message = `Stage name should not use the same name as reserved stage ${JSON.stringify(name)}`;
      yield warn('ReservedStageName', message, from);
    }
    if (seen.has(plain)) {
      const message = `Duplicate stage name ${JSON.stringify(name)}, stage names should be unique`;
      yield warn('DuplicateStageName', message, from);
    }
    seen.add(plain);
  }
}

/** Checks the variables in FROM instructions, and the image that results from their default values. */
export function* checkBaseNames(file: LintFile): Iterable<LintWarning> {
  for (const stage of file.stages) {
    const { from, base } = stage;
    const [written = ''] = from.args;
    const missing = [written, platformOf(stage)].flatMap((text) => undeclared(text, file));
    for (const name of missing) {
      const similar = similarName(name, file.globalArgs.keys());
      const hint = similar === undefined ? '' : ` (did you mean ${similar}?)`;
      yield warn('UndefinedArgInFrom', `FROM argument '${name}' is not declared${hint}`, from);
    }
    const isInvalid = base === '' || resultOrNothing(() => parseReference(base)) === undefined;
    if (missing.length === 0 && written.includes('$') && isInvalid && stage.parent === undefined) {
      const message = `Default value for ARG ${written} results in empty or invalid base image name`;
      yield warn('InvalidDefaultArgInFrom', message, from);
    }
  }
}

/** Returns the variables in a text that no global ARG declares. Those with a default (`${X:-a}`) do not count. */
function undeclared(text: string, { globalArgs, escape: escapeChar }: LintFile): string[] {
  const used = new UsedVariables(globalArgs);
  resultOrNothing(() => expandWord(text, used, { escape: escapeChar }));
  return [...used.missing].filter((name) => !alwaysHasDefault(text, name));
}

/** True if each use of the variable in the text provides for its absence, as `${NAME:-a}` and `${NAME:+a}` do. */
export function alwaysHasDefault(text: string, name: string): boolean {
  const uses = text.match(new RegExp(`\\$\\{?${RegExp.escape(name)}\\b(:?[-+])?`, 'g'));
  return uses?.every((use) => /^\$\{.*[-+]$/.test(use)) ?? false;
}

function platformOf({ from }: LintStage): string {
  return from.flags.find((flag) => flag.startsWith('--platform='))?.slice('--platform='.length) ?? '';
}

/** Checks the flag `--platform` of FROM instructions. */
export function* checkPlatforms({ stages }: LintFile): Iterable<LintWarning> {
  for (const stage of stages) {
    const platform = platformOf(stage);
    if (/^\$(TARGETPLATFORM|\{TARGETPLATFORM\})$/.test(platform)) {
      const message = `Setting platform to predefined ${platform} in FROM is redundant as this is the default behavior`;
      yield warn('RedundantTargetPlatform', message, stage.from);
    }
    const isNamedAfter = platform.split('/').some((part) => part !== '' && stage.name.includes(part));
    if (platform !== '' && !platform.includes('$') && !isNamedAfter) {
      const message = `FROM --platform flag should not use constant value ${JSON.stringify(platform)}`;
      yield warn('FromPlatformFlagConstDisallowed', message, stage.from);
    }
  }
}
