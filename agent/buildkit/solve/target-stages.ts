import { readDockerfile } from '#proto/dockerfile/instruction-parser.ts';
import { neededStages } from '#proto/dockerfile/needed.ts';
import type { BuildOptions } from '../../core/build/build.ts';
import { selectTarget, targetPlatform } from '../../core/build/target.ts';
import type { FrontendOptions } from './frontend.ts';
import { contextNamed } from './named-contexts.ts';

/** Returns the indexes of the stages that a client's target needs. INVALID_ARGUMENT if the Dockerfile is invalid. Pure. */
export function targetStages(text: string, options: BuildOptions, given: FrontendOptions): number[] {
  const { dockerfile, args } = selectTarget(readDockerfile(text), {
    ...options,
    style: 'buildkit',
    platform: targetPlatform(options),
    hasContext: (name, platform) => contextNamed(name, platform, given) !== undefined,
  });
  return neededStages(dockerfile, args.meta());
}
