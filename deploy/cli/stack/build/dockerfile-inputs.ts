import { BuildArgs } from '#proto/dockerfile/build-args.ts';
import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import type { Dockerfile, Instruction, Stage } from '#proto/dockerfile/instructions.ts';
import { contextPaths, isRemote, neededStages } from '#proto/dockerfile/needed.ts';
import { expandWord } from '#proto/dockerfile/shell-words.ts';
import { sourcesOf, stageByName, stageNamed } from '#proto/dockerfile/stage-references.ts';
import type { ComposeBuild } from '../../compose/model.ts';

/** What the stages of a target read. */
export interface DockerfileInputs {
  /** The names in FROM and `--from` that are no stages: images and named contexts. */
  readonly names: readonly string[];
  /** The paths and patterns of the context; undefined for all files. */
  readonly paths: readonly string[] | undefined;
}

/** Arguments whose values the builder chooses. */
const PREDEFINED = /\$\{?(TARGET|BUILD)(PLATFORM|OS|OSVERSION|ARCH|VARIANT|STAGE)\b/;

/** Returns undefined if only the build can tell what it reads. Throws if the Dockerfile is invalid. */
export function dockerfileInputs(text: string, build: ComposeBuild): DockerfileInputs | undefined {
  const dockerfile = untilTarget(readDockerfile(text), build.target);
  const { stages, metaArgs } = dockerfile;
  const defaults = metaArgs.flatMap(({ args }) => args.map(({ value = '' }) => value));
  if (stages.length === 0 || [...defaults, ...stages.map(({ base }) => base)].some(usesPredefined))
    return undefined;
  const given = new Map(
    Object.entries(build.args ?? {}).filter((pair): pair is [string, string] => pair[1] !== null),
  );
  const globals = new BuildArgs(dockerfile, { style: 'buildkit', given, predefined: new Map() }).meta();
  const needed = neededStages(dockerfile, globals);
  const steps = needed.flatMap((index) => (stages[index] as Stage).instructions);
  if (steps.some(readsUnknown)) return undefined;
  const bases = needed.flatMap((index) => {
    const base = expandWord((stages[index] as Stage).base, globals, { escape: dockerfile.escape });
    return stages[stageByName(stages, base, index) ?? -1]?.name === base ? [] : base;
  });
  const copied = steps.flatMap(sourcesOf).filter((from) => stageNamed(stages, from) === undefined);
  const paths = contextPaths(dockerfile, needed);
  const isPlain = !steps.some(mayMountContext) && !paths?.some((path) => /["'`\\]/.test(path));
  const names = [...new Set([...bases, ...copied])].filter((name) => name !== 'scratch' && name !== '');
  return { names, paths: isPlain ? paths : undefined };
}

function usesPredefined(text: string): boolean {
  return PREDEFINED.test(text);
}

/** Returns the Dockerfile with the target as its last stage; without stages if it has no such target. */
function untilTarget(dockerfile: Dockerfile, target: string | undefined): Dockerfile {
  if (!target) return dockerfile;
  const index = dockerfile.stages.findLastIndex(({ name }) => name === target.toLowerCase());
  return { ...dockerfile, stages: dockerfile.stages.slice(0, index + 1) };
}

/** A variable may stand for an address, and a trigger may read anything in the builds that start from its stage. */
function readsUnknown(step: Instruction): boolean {
  if (step.kind !== 'add' || step.checksum !== undefined) return step.kind === 'onbuild';
  return step.sources.some(({ path, heredoc }) => !heredoc && (isRemote(path) || /^["'$]|^\w*\$/.test(path)));
}

/** `contextPaths` leaves out the mounts whose options are valid only after variables are replaced. */
function mayMountContext(step: Instruction): boolean {
  const isOther = (field: string): boolean => /^type=(cache|secret|ssh|tmpfs)$/.test(field);
  const mounts = step.kind === 'run' ? step.mounts : [];
  return mounts.some(({ fields, from }) => !from && !fields.some(isOther) && fields.join().includes('$'));
}
