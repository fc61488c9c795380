import { posix } from 'node:path';
import type { CopyInstruction, Dockerfile, Instruction, Stage } from './instructions.ts';
import { resultOrNothing } from './lint/lint-file.ts';
import { mountsAsWritten } from './run-mounts.ts';
import { type Environment, expandWord } from './shell-words.ts';
import { findStage, sourcesOf, stageByName } from './stage-references.ts';

/** The instructions that change files. The others only change the image's configuration. */
export const FILE_INSTRUCTIONS: readonly Instruction['kind'][] = ['run', 'copy', 'add', 'workdir'];

/** Returns the indexes of the last stage and of all stages that it depends on, in order. Pure. */
export function neededStages({ stages, escape: escapeChar }: Dockerfile, metaArgs: Environment): number[] {
  const needed = new Set<number>();
  const add = (index: number): void => {
    const stage = stages[index];
    if (stage === undefined || needed.has(index)) return;
    needed.add(index);
    for (const other of dependenciesOf(stages, index, (text) =>
      expandWord(text, metaArgs, { escape: escapeChar }),
    ))
      add(other);
  };
  add(stages.length - 1);
  return [...needed].sort((a, b) => a - b);
}

/** Returns the stages that a stage starts from or copies from. Invalid references are reported when the stage runs. */
export function dependenciesOf(
  stages: readonly Stage[],
  index: number,
  expand: (text: string) => string,
): number[] {
  const stage = stages[index] as Stage;
  const base = resultOrNothing(() => stageByName(stages, expand(stage.base), index));
  const copied = stage.instructions
    .flatMap(sourcesOf)
    .map((from) => resultOrNothing(() => findStage(stages, from, index)));
  // Instructions read the files of a build context directly, so its stage runs only for FROM.
  return [base, ...copied.filter((found) => !stages[found ?? -1]?.isContext)].filter(
    (found) => found !== undefined,
  );
}

/** Returns whether an instruction after the one at index `at` of a stage reads files. The last stage is the target of the build. Pure. */
export function areFilesNeededAfter(
  { stages }: Pick<Dockerfile, 'stages'>,
  index: number,
  at: number,
): boolean {
  const later = stages[index]?.instructions.slice(at + 1) ?? [];
  return index < stages.length - 1 || later.some(({ kind }) => FILE_INSTRUCTIONS.includes(kind));
}

/**
 * Returns the paths and patterns of the build context that the stages copy or mount; undefined if they depend on variables,
 * or if an instruction uses the whole context.
 */
export function contextPaths(
  { stages }: Pick<Dockerfile, 'stages'>,
  indexes: readonly number[],
): readonly string[] | undefined {
  const paths = new Set<string>();
  for (const { instructions } of indexes.flatMap((index) => stages[index] ?? []))
    for (const path of instructions.flatMap(pathsOf)) paths.add(plainPath(path));
  const isKnown = [...paths].every((path) => !path.includes('$') && path !== '');
  return isKnown ? [...paths].sort() : undefined;
}

function pathsOf(instruction: Instruction): string[] {
  if (instruction.kind === 'run')
    return mountsAsWritten(instruction.mounts).flatMap((mount) =>
      mount.type === 'bind' && mount.from === undefined ? [mount.source] : [],
    );
  return instruction.kind === 'copy' || instruction.kind === 'add' ? copiedPaths(instruction) : [];
}

/** Returns the paths and patterns that COPY or ADD takes from the build context. */
export function copiedPaths({ kind, from, sources }: CopyInstruction): string[] {
  if (from !== undefined) return [];
  return sources.flatMap(({ path, heredoc }) =>
    heredoc || (kind === 'add' && isRemote(path)) ? [] : [path],
  );
}

/** True if the source of an ADD instruction is a URL or a Git repository. */
export function isRemote(source: string): boolean {
  return /^(https?|ftp|git|ssh):\/\/|^[\w.-]+@[\w.-]+:/.test(source);
}

/** Returns a source path relative to its root, without `.` and `..`; '' for the root. `..` in the root is the root. */
export function plainPath(path: string): string {
  return posix.resolve('/', path).slice(1);
}
