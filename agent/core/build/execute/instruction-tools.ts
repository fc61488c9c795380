import type { StoredImage } from '../../image/image-table.ts';
import type { PackedFile } from '../../image/write.ts';
import type { BuilderModules } from '../build.ts';
import type { BuildSources } from '../build-sources.ts';
import type { BuildFolders } from '../folders.ts';
import type { InstructionReport } from '../report.ts';

/*
 * The files of this folder execute instructions. They receive the instruction's input, whose hash is its cache key, and InstructionTools. They
 * cannot reach the stage, the Dockerfile or the options of the build, so whatever affects an instruction's files is in its key.
 */

/** What the execution of an instruction needs apart from its input. Anything that can affect the instruction's files belongs in the input. */
export interface InstructionTools {
  /** The files that the instruction starts from, which the key of the instruction before it identifies. */
  readonly base: StoredImage | undefined;
  readonly modules: BuilderModules;
  readonly folders: BuildFolders;
  /** As in BuildKit, neither the value of a secret nor the keys of an agent are part of a cache key. */
  readonly client: Pick<BuildSources, 'secret' | 'sshAgent'>;
  readonly report: InstructionReport;
  readonly signal: AbortSignal;
  readonly containerId: string;
  /** Whether a later instruction of the build reads the files that this one leaves. */
  readonly areFilesNeeded: boolean;
}

/** The changes that an instruction has made. */
export interface ChangedFiles {
  /** The upper folder of an overlay mount of the instruction's base. */
  readonly tree: string;
  readonly packed?: PackedFile | undefined;
}

export type ExecuteInstruction<Input> = (input: Input, tools: InstructionTools) => Promise<ChangedFiles>;
