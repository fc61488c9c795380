import { type Clock, timerWithoutStalls } from '#proto/base/clock.ts';
import { GrpcError } from '#proto/rpc/h2/status.ts';
import { BuildRecord } from './build-record.ts';

/** How long a call waits for the Control.Solve of its build, which the client sends at the same time. */
const REQUEST_WAIT_MS = 10_000;
/** How long the status of an ended build stays available: a short build may end before the client asks for it. */
const KEPT_MS = 10_000;

/** The running builds by their ref. The first call that names a ref creates its record. */
export class Builds {
  readonly #records = new Map<string, BuildRecord>();
  readonly #clock: Clock;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /** Returns the record of a build, and creates it if no call has named it yet. */
  open(ref: string): BuildRecord {
    if (ref === '') throw new GrpcError('INVALID_ARGUMENT', 'the request names no build');
    const known = this.#records.get(ref);
    if (known) return known;
    const record = new BuildRecord(ref, { clock: this.#clock });
    this.#records.set(ref, record);
    this.#endUnlessRequested(record);
    return record;
  }

  /** Ends a build for which no Control.Solve arrives. */
  #endUnlessRequested(record: BuildRecord): void {
    const cancelTimer = timerWithoutStalls(this.#clock, REQUEST_WAIT_MS, () => {
      record.request.reject(new GrpcError('NOT_FOUND', `no such build: ${record.ref}`));
      this.end(record);
    });
    record.request.promise.then(cancelTimer, cancelTimer);
  }

  /**
   * Ends the status log of a build and forgets the build after KEPT_MS. At that point its remaining calls are cancelled,
   * and `onForgotten` releases its resources.
   */
  end(record: BuildRecord, onForgotten: () => void = () => undefined): void {
    record.log.end();
    this.#clock.timer(KEPT_MS, () => {
      this.#records.delete(record.ref);
      record.cancel();
      onForgotten();
    });
  }
}
