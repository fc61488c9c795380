import { messageOf } from '#proto/base/errors.ts';

/** The result of checking one file of a state directory. */
export interface FileFinding {
  readonly path: string;
  /**
   * `whole`: no error. `torn`: an interrupted write at the end, which a restart removes. `damaged`: written data is
   * missing or changed. `leftover`: not part of the state; a restart deletes it.
   */
  readonly state: 'whole' | 'torn' | 'damaged' | 'leftover';
  readonly detail: string;
}

/** Returns the message of an error without the recovery advice that damagedStateError appends. */
export function messageWithoutAdvice(error: unknown): string {
  return messageOf(error).split('. Nothing was changed.')[0] as string;
}
