import { invalid } from '#proto/base/errors.ts';
import type { Stage } from '#proto/dockerfile/instructions.ts';
import { expandWord } from '#proto/dockerfile/shell-words.ts';
import { parsePlatform } from '#proto/image/platform.ts';
import type { ProgressSink } from '../../image/progress.ts';
import type { BuiltStage } from '../build.ts';
import { type Build, withInvalidArgument } from '../build.ts';
import { contextOrImage } from '../sources.ts';
import type { StageBuild } from '../stage-build.ts';
import { performCopy } from './copy.ts';

/** What a stage starts from: an earlier stage, an image, the files of a named context, or nothing. */
interface Base extends Partial<BuiltStage> {
  /** Name of a context that is a folder. */
  readonly context?: string;
}

/** Returns what the FROM instruction of a stage names. */
export async function baseOf(build: Build, index: number, progress: ProgressSink): Promise<Base> {
  const stage = build.dockerfile.stages[index] as Stage;
  const name = expandGlobals(build, stage.base);
  if (name === '') throw invalid(`base name (${stage.base}) should not be blank`);
  const earlier = build.stages.byName(name, index);
  if (earlier !== undefined) return await build.stages.result(earlier);
  const wanted = expandGlobals(build, stage.platform ?? '');
  const found = await contextOrImage(
    build,
    name,
    progress,
    wanted === '' ? build.platform : parsePlatform(wanted),
  );
  return 'folder' in found ? { context: name } : found;
}

/** Makes the files of a named context the first layer of a stage. */
export async function copyBaseFolder(stage: StageBuild, from: string): Promise<void> {
  await performCopy(stage, {
    kind: 'copy',
    from,
    sources: [{ path: '/' }],
    dest: '/',
    exclude: [],
    parents: false,
  });
}

function expandGlobals(build: Build, text: string): string {
  return withInvalidArgument(() => expandWord(text, build.args.meta(), { escape: build.dockerfile.escape }));
}
