import type { ContentLease } from '../../image/content-leases.ts';
import type { StoredImage } from '../../image/image-table.ts';
import type { NewLayer } from '../../image/write.ts';
import type { StageConfig } from '../instructions/metadata.ts';
import type { InstructionReport } from '../report.ts';

/** An instruction that changes files, after its variables, stages and source files have been resolved. */
export interface ResolvedInstruction<Input extends object> {
  /** Everything that the execution reads apart from the stage's files, as a plain value. Its hash is the cache key. */
  readonly input: Input;
  /** The instruction in the history of a classic image. */
  readonly command: readonly string[];
  /** The instruction in the history of a BuildKit image. */
  readonly text: string;
  /** Whether the classic builder reports an intermediate container for the instruction. */
  readonly hasContainer: boolean;
}

export interface LayerInstruction extends ResolvedInstruction<object> {
  /** Executes the instruction and adds its layer to the lease. Undefined if a classic build's instruction changed nothing. */
  execute(containerId: string, lease: ContentLease): Promise<NewLayer | undefined>;
}

/** The container defaults and the report of a stage's current instruction. */
export interface StageState {
  readonly config: StageConfig;
  readonly report: InstructionReport;
}

/** Takes the instructions of one stage from the cache or executes them, and writes their images. Each builder has its own rules. */
export interface StageInstructions {
  /** An image with the stage's files so far; undefined if it has none. Its configuration may not be the stage's. */
  readonly image: StoredImage | undefined;
  /** Adds an instruction that only changed the configuration. `text` is its history, such as `ENV A=1`. */
  addMetadata(text: string, stage: StageState): Promise<void>;
  addFiles(instruction: LayerInstruction, stage: StageState): Promise<void>;
  /** Returns the image of the stage; undefined if it has neither files nor a configuration. */
  finish(config: StageConfig): Promise<StoredImage | undefined>;
}
