import type { Clock } from '#proto/base/clock.ts';
import type { Log } from '#proto/base/log.ts';
import type { NodeAssignments } from '#proto/types/assignments.ts';
import type { Executor } from '../exec/executor.ts';

/*
 * Drain acknowledgement, node side. The node tells its manager the applied version: the store version up to which its data
 * plane reflects its assignments. Tasks stop only after every node has applied the version at which they began to leave.
 *
 * The manager side is manager/dispatcher/applied-versions.ts.
 */

const RETRY_MS = 1_000;
/**
 * After failing for this long, the node reports the version as applied anyway: otherwise no task that it balances to could
 * ever stop. Its requests to stopped tasks then fail, and it reports the failure as a node condition.
 */
const FAILING_MS_MAX = 10_000;

/** Applies the newest assignments to the data plane, retrying until it succeeds, and reports the version then applied. */
export class DataPlaneUpdater implements AsyncDisposable {
  readonly #executor: Pick<Executor, 'applyNetwork'>;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #stopping = new AbortController();
  readonly #applying = new Set<Promise<void>>();
  #newest: NodeAssignments | undefined;
  #failingSinceMs: number | undefined;

  constructor(executor: Pick<Executor, 'applyNetwork'>, clock: Clock, log: Log) {
    this.#executor = executor;
    this.#clock = clock;
    this.#log = log.child('network');
  }

  /**
   * Starts to apply `assigned`. The executor receives it before this call returns, so that new tasks find their networks.
   * `onApplied` is not called if newer assignments arrive first.
   */
  update(assigned: NodeAssignments, onApplied: (version: number) => void): void {
    this.#newest = assigned;
    const applied = this.#apply(assigned, onApplied).finally(() => this.#applying.delete(applied));
    this.#applying.add(applied);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stopping.abort(new Error('stopping'));
    await Promise.all(this.#applying);
  }

  async #apply(assigned: NodeAssignments, onApplied: (version: number) => void): Promise<void> {
    while (this.#newest === assigned && !this.#stopping.signal.aborted) {
      try {
        await this.#executor.applyNetwork(assigned);
        this.#failingSinceMs = undefined;
        return onApplied(assigned.version);
      } catch (error) {
        const { version } = assigned;
        if (this.#failingSinceMs === undefined)
          this.#log.error('cannot apply the data plane, retrying', { version, err: error });
        this.#failingSinceMs ??= this.#clock.monotonicMs();
        const isLasting = this.#clock.monotonicMs() - this.#failingSinceMs >= FAILING_MS_MAX;
        if (isLasting) onApplied(version);
        await this.#clock
          .sleep(isLasting ? FAILING_MS_MAX : RETRY_MS, this.#stopping.signal)
          .catch(() => undefined);
      }
    }
  }
}

/**
 * Returns the applied version after the assignments changed from `known` to `next`. If `known` was applied and no row of
 * the data plane changed, `next` counts as applied too. The result never exceeds the version of `next`, because restoring
 * a backup lowers the cluster's version.
 */
export function appliedVersionAfter(
  known: NodeAssignments,
  next: NodeAssignments,
  appliedVersion: number,
): number {
  const same =
    known.version > 0 &&
    known.self === next.self &&
    known.peers === next.peers &&
    known.networks === next.networks &&
    known.services === next.services &&
    known.endpoints === next.endpoints &&
    known.ingressFiles === next.ingressFiles;
  return same && appliedVersion === known.version ? next.version : Math.min(appliedVersion, next.version);
}
