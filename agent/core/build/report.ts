import type { Written } from '#proto/dockerfile/instructions.ts';
import type { StoredImage } from '../image/image-table.ts';
import type { ProgressSink } from '../image/progress.ts';

/** An instruction as a build reports it: one of the Dockerfile, or the base image of a stage. */
export interface PlannedInstruction {
  /** Unique within the build, from 0. */
  readonly id: number;
  /** The instruction in one line, such as `RUN make`. */
  readonly text: string;
  /** Name of the stage, `stage-1` if it has none; undefined if the build has a single unnamed stage. */
  readonly stage: string | undefined;
  /** Number of the instruction within its stage, from 1, and the number of instructions in the stage. */
  readonly number: number;
  readonly total: number;
  /** Ids of the instructions whose results this one uses. */
  readonly inputs: readonly number[];
  /** Line of the Dockerfile, from 1; undefined for instructions that do not come from it. */
  readonly line?: number;
}

/** Receives what happens during a build. Instructions of independent stages may run at the same time. */
export interface BuildReport {
  /** Announces the instructions that will run, before the first one begins. */
  planned(instructions: readonly PlannedInstruction[]): void;
  begin(instruction: PlannedInstruction): Promise<InstructionReport>;
  /** The instruction whose failure ends the build. */
  failedAt?(instruction: Written): void;
  /** A warning about the Dockerfile or the options. */
  warning(text: string, line?: number): Promise<void>;
}

/** Receives what happens during one instruction. Promises resolve when the client has accepted the data. */
export interface InstructionReport {
  /** The result of an earlier build is used. */
  cached(): Promise<void>;
  /** Output of the instruction's command. */
  output(stream: 'stdout' | 'stderr', text: string): Promise<void>;
  /** A remark that only clients of the classic builder get, such as ` ---> Running in 1234`. */
  note(text: string): Promise<void>;
  /** Receives the progress of image pulls and downloads. */
  readonly progress: ProgressSink;
  completed(image: StoredImage | undefined): Promise<void>;
  failed(error: unknown): Promise<void>;
}

/** A report that discards everything, for instructions that clients do not see. */
export const UNSEEN_INSTRUCTION: InstructionReport = {
  cached: () => Promise.resolve(),
  output: () => Promise.resolve(),
  note: () => Promise.resolve(),
  progress: () => undefined,
  completed: () => Promise.resolve(),
  failed: () => Promise.resolve(),
};
