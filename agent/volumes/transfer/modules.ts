import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { Room } from './helper/protocol.ts';
import type { TransferHelpers } from './helpers.ts';

export interface TransferOpts {
  /** This node's name, for errors. */
  readonly hostname: string;
  /**
   * A file that has changed within this time before a pass is sent again in the next one. It must exceed the resolution of
   * file times, which is up to a second, and the time that a running write(2) needs after it has set them.
   */
  readonly settleMs?: number;
}

export interface TransferModules {
  /** Returns the path of rsync; undefined while it is not installed. */
  readonly findRsync: () => string | undefined;
  /** Returns the space that a copy may use on the disk of a folder. */
  readonly roomAt: (path: string) => Promise<Room>;
  readonly helpers: Pick<TransferHelpers, 'take' | 'startSpare'>;
  readonly clock: Clock;
  readonly log: Log;
}
