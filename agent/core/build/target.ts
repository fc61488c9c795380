import { invalid } from '#proto/base/errors.ts';
import { BuildArgs } from '#proto/dockerfile/build-args.ts';
import type { Dockerfile, Instruction, Stage } from '#proto/dockerfile/instructions.ts';
import { checkStages, type HasContext, withContexts } from '#proto/dockerfile/stage-references.ts';
import type { BuildStyle } from '#proto/dockerfile/style.ts';
import { suggestion } from '#proto/dockerfile/suggestion.ts';
import type { Platform } from '#proto/image/platform.ts';
import { formatPlatform, HOST_PLATFORM, parsePlatform } from '#proto/image/platform.ts';
import { type BuildOptions, withInvalidArgument } from './build.ts';

export interface TargetOpts extends Pick<BuildOptions, 'target' | 'labels' | 'buildArgs'> {
  readonly style: BuildStyle;
  readonly platform: Platform;
  readonly hasContext?: HasContext | undefined;
}

export interface Target {
  /** Ends with the target stage, which has the labels of the command line. */
  readonly dockerfile: Dockerfile;
  readonly args: BuildArgs;
}

/** Prepares a Dockerfile for one build. INVALID_ARGUMENT for errors that show before any instruction runs. Pure. */
export function selectTarget(written: Dockerfile, opts: TargetOpts): Target {
  const { style, platform, hasContext = () => false } = opts;
  if (style === 'buildkit' && written.stages.length === 0)
    throw invalid('dockerfile contains no stages to build');
  const args = globalArgs(written, opts);
  const last = indexOfTarget(written, opts.target);
  let dockerfile = written;
  if (style === 'buildkit') {
    dockerfile = withContexts(written, args.meta(), platform, hasContext);
    checkStages(dockerfile, args.meta(), last);
  }
  const stages = dockerfile.stages
    .slice(0, last + 1)
    .map((stage, at) => (at === last ? withLabels(asTarget(stage), opts.labels) : stage));
  return { dockerfile: { ...dockerfile, stages }, args };
}

/** The triggers of a stage that a context replaces are only for the stages that start from it, not for the built image. */
function asTarget(stage: Stage): Stage {
  return stage.isContext ? { ...stage, instructions: [] } : stage;
}

/** Evaluates the arguments before the first FROM. INVALID_ARGUMENT if a default value is invalid. Pure. */
export function globalArgs(
  dockerfile: Dockerfile,
  { style, buildArgs: given, platform, target }: Omit<TargetOpts, 'labels'>,
): BuildArgs {
  const predefined = new Map([...platformArgs('BUILD', HOST_PLATFORM), ...platformArgs('TARGET', platform)]);
  predefined.set('TARGETSTAGE', target ?? dockerfile.stages.at(-1)?.name ?? 'default');
  return withInvalidArgument(() => new BuildArgs(dockerfile, { style, given, predefined }));
}

/** Returns the platform of a build's image: the first one that the options name, else that of this machine. */
export function targetPlatform({ platform }: Pick<BuildOptions, 'platform'>): Platform {
  const [first] = platform?.split(',') ?? [];
  return first ? parsePlatform(first) : HOST_PLATFORM;
}

function platformArgs(side: 'BUILD' | 'TARGET', platform: Platform): [string, string][] {
  return [
    [`${side}PLATFORM`, formatPlatform(platform)],
    [`${side}OS`, platform.os],
    [`${side}OSVERSION`, ''],
    [`${side}ARCH`, platform.architecture],
    [`${side}VARIANT`, platform.variant ?? ''],
  ];
}

function indexOfTarget({ stages }: Dockerfile, target: string | undefined): number {
  if (target === undefined) return stages.length - 1;
  const byName = stages.findLastIndex(({ name }) => name === target.toLowerCase());
  const index = byName < 0 && /^\d+$/.test(target) ? Number(target) : byName;
  if (index >= 0 && index < stages.length) return index;
  const names = stages.flatMap(({ name }) => name ?? []);
  throw invalid(`target stage ${JSON.stringify(target)} could not be found${suggestion(target, names)}`);
}

function withLabels(stage: Stage, labels: BuildOptions['labels']): Stage {
  const added = Object.entries(labels).sort(([a], [b]) => (a < b ? -1 : 1));
  const instructions = added.map(
    ([name, value]): Instruction => ({
      kind: 'label',
      text: `LABEL ${name}=${value}`,
      pairs: [{ name, value }],
      literal: true,
    }),
  );
  return { ...stage, instructions: [...stage.instructions, ...instructions] };
}
