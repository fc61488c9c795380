import { type FailureCode, ShoalError } from '#proto/base/errors.ts';
import type { ProgressSink } from '../image/progress.ts';

/** Receives the output of a build. */
export interface BuildOutput {
  /** Resolves when the client has accepted the text, so that a build waits for a slow client. */
  text(text: string): Promise<void>;
  /** Like `text`, for text that commands print to stderr. */
  errorText(text: string): Promise<void>;
  /** Receives the progress of image pulls and downloads. */
  readonly progress: ProgressSink;
  /** Reports the id of the image that a stage produced. */
  built(imageId: string): Promise<void>;
}

/** A command of a RUN instruction ended with a non-zero exit code. */
export class InstructionFailed extends ShoalError {
  readonly exitCode: number;

  constructor(message: string, exitCode: number) {
    super('INTERNAL' satisfies FailureCode, message);
    this.name = 'InstructionFailed';
    this.exitCode = exitCode;
  }
}
