import type { Clock } from '#proto/base/clock.ts';
import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import { type ApiHandler, type ApiRequest, boolQuery, type Reply } from '#proto/http/types.ts';
import type { Consensus } from '../consensus/consensus.ts';
import type { StoreView } from '../store/view.ts';
import { handleOnLeader, noLeaderError } from './forward.ts';
import { type ClusterApiModules, DISK_FULL, type ManagerApiModules, requireManager } from './manager.ts';
import { withQuorumReason } from './quorum.ts';

/** Wrappers for the handlers of cluster requests. */
export interface Handlers {
  /**
   * For requests that only read. Any manager answers them, with a view that contains all acknowledged writes. With
   * `?stale=1` it answers from its own state without a quorum and marks the reply as stale.
   */
  reads(
    handle: (view: StoreView, request: ApiRequest, manager: ManagerApiModules) => Promise<Reply> | Reply,
  ): ApiHandler;
  /** For requests that change the cluster. Runs on the leader. */
  writes(handle: (manager: ManagerApiModules, request: ApiRequest) => Promise<Reply>): ApiHandler;
}

export function handlersOf(modules: Pick<ClusterApiModules, 'manager' | 'clock'>): Handlers {
  return {
    reads: (handle) => async (request) => {
      const manager = requireManager(modules);
      if (boolQuery(request.query, 'stale'))
        return markedStale(await handle(manager.store.view(), request, manager));
      const { clock } = modules;
      const view = await freshView({ ...manager, clock }, request.signal).catch(async (error: unknown) => {
        throw await withQuorumReason(error, manager);
      });
      return handle(view, request, manager);
    },
    writes: (handle) => async (request) => {
      const manager = requireManager(modules);
      const reply = handleOnLeader(manager, modules.clock, request, async (own) => {
        // A new leader may not have applied all committed entries yet.
        await freshView({ ...manager, clock: modules.clock }, own.signal);
        return handle(manager, own);
      });
      return reply.catch(async (error: unknown) => {
        throw withDockerText(await withQuorumReason(error, manager));
      });
    },
  };
}

/** Adds the header that marks a reply as possibly outdated. */
function markedStale(reply: Reply): Reply {
  return reply.kind === 'json' || reply.kind === 'bytes'
    ? { ...reply, headers: { ...reply.headers, 'shoal-stale': 'true' } }
    : reply;
}

/** After this time without a leader, reads fail at once. An election takes a fraction of it. */
const LEADERLESS_MS_MAX = 5_000;

/** Interval at which a waiting read checks whether it can still succeed. */
const CHECK_EVERY_MS = 500;

interface FreshViewModules extends Pick<ManagerApiModules, 'leaderless' | 'diskFull'> {
  readonly store: Pick<ManagerApiModules['store'], 'view' | 'readBarrier'>;
  readonly consensus: Pick<Consensus, 'leadership'>;
  /** Without a clock, a read waits until the store's own timeout. */
  readonly clock?: Pick<Clock, 'timer'>;
}

/**
 * Returns a view that contains all writes acknowledged before the call. Throws UNAVAILABLE if there is no leader, or if
 * this manager cannot catch up because its disk is full.
 */
export async function freshView(
  { store, consensus, leaderless, diskFull, clock }: FreshViewModules,
  signal?: AbortSignal,
): Promise<StoreView> {
  const isLeaderless = (): boolean => (leaderless?.()?.forMs ?? 0) > LEADERLESS_MS_MAX;
  if (isLeaderless()) throw noLeaderError();
  const reasonToStop = (): ShoalError | undefined => {
    if (isLeaderless()) return noLeaderError();
    return diskFull?.() ? new ShoalError('UNAVAILABLE', DISK_FULL) : undefined;
  };
  using watch = clock && new BarrierWatch(clock, reasonToStop);
  const signals = [signal, watch?.signal].filter((each) => each !== undefined);
  try {
    await store.readBarrier(signals.length > 1 ? AbortSignal.any(signals) : signals[0]);
  } catch (error) {
    throw consensus.leadership().leader === undefined && !signal?.aborted ? noLeaderError() : error;
  }
  return store.view();
}

/** Aborts its signal when `reasonToStop` returns a reason to stop waiting. */
class BarrierWatch implements Disposable {
  readonly #over = new AbortController();
  #cancel: () => void;

  constructor(clock: Pick<Clock, 'timer'>, reasonToStop: () => ShoalError | undefined) {
    const look = (): void => {
      const reason = reasonToStop();
      if (reason !== undefined) this.#over.abort(reason);
      else this.#cancel = clock.timer(CHECK_EVERY_MS, look);
    };
    this.#cancel = clock.timer(CHECK_EVERY_MS, look);
  }

  get signal(): AbortSignal {
    return this.#over.signal;
  }

  [Symbol.dispose](): void {
    this.#cancel();
  }
}

/** Ansible and other tools search for this text. */
const OUT_OF_SEQUENCE = 'rpc error: code = Unknown desc = update out of sequence';

function withDockerText(error: unknown): unknown {
  if (codeOf(error) !== 'OUT_OF_SEQUENCE') return error;
  return new ShoalError('OUT_OF_SEQUENCE', OUT_OF_SEQUENCE, { cause: error });
}

/** Returns the object version in the query. Throws INVALID_ARGUMENT with Go's message if it is not an integer. */
export function versionQuery({ query }: ApiRequest, kind: string): number {
  const text = query.get('version') ?? '';
  const version = Number(text);
  if (/^\d+$/.test(text) && Number.isSafeInteger(version)) return version;
  const reason = `strconv.ParseUint: parsing "${text}": invalid syntax`;
  throw invalid(`invalid ${kind} version '${text}': ${reason}`);
}

/** Returns a parameter of the route's path. */
export function pathParam({ params }: ApiRequest, name: string): string {
  return params[name] ?? '';
}
