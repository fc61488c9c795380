import type { StoredImage } from '../../image/image-table.ts';
import type { PackedFile } from '../../image/write.ts';
import type { BuilderModules } from '../build.ts';
import type { BuildSources } from '../build-sources.ts';
import type { BuildFolders } from '../folders.ts';
import type { StepReport } from '../report.ts';

/*
 * The files of this folder execute steps. They receive the step's input, whose hash is its cache key, and StepTools. They
 * cannot reach the stage, the Dockerfile or the options of the build, so whatever affects a step's files is in its key.
 */

/** What the execution of a step needs apart from its input. Anything that can affect the step's files belongs in the input. */
export interface StepTools {
  /** The files that the step starts from, which the key of the step before it identifies. */
  readonly base: StoredImage | undefined;
  readonly modules: BuilderModules;
  readonly folders: BuildFolders;
  /** As in BuildKit, neither the value of a secret nor the keys of an agent are part of a cache key. */
  readonly client: Pick<BuildSources, 'secret' | 'sshAgent'>;
  readonly report: StepReport;
  readonly signal: AbortSignal;
  readonly containerId: string;
  /** Whether a later step of the build reads the files that this one leaves. */
  readonly areFilesNeeded: boolean;
}

/** The changes that a step has made. */
export interface ChangedFiles {
  /** The upper folder of an overlay mount of the step's base. */
  readonly tree: string;
  readonly packed?: PackedFile | undefined;
}

export type ExecuteStep<Input> = (input: Input, tools: StepTools) => Promise<ChangedFiles>;
