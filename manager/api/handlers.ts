import type { Clock } from '#proto/base/clock.ts';
import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import { type ApiHandler, type ApiRequest, boolQuery, type Reply } from '#proto/http/types.ts';
import type { Requester } from '../control/control.ts';
import { subscribeAs } from '../projects/guard.ts';
import { withMissingRight } from '../projects/low-role.ts';
import { scopedView } from '../projects/scoped-view.ts';
import type { StoreView } from '../store/view.ts';
import { handleOnLeader, LEADER_WAIT_MS } from './forward.ts';
import { type ClusterApiModules, DISK_FULL, type ManagerApiModules, requireManager } from './manager.ts';
import { noLeaderError, type QuorumModules, withQuorumReason } from './quorum.ts';

/** Wrappers for the handlers of cluster requests. They give handlers only what the caller may see and change. */
export interface Handlers<More = unknown> {
  /**
   * For requests that only read. Any manager answers them, with a view that contains all acknowledged writes. With
   * `?stale=1` it answers from its own state without a quorum and marks the reply as stale.
   */
  reads<Answer extends Reply>(
    handle: (
      view: StoreView,
      request: ApiRequest,
      manager: ManagerApiModules & More,
    ) => Promise<Answer> | Answer,
  ): ApiHandler<Answer>;
  /** For requests that change the cluster. Runs on the leader. */
  writes<Answer extends Reply>(
    handle: (manager: ManagerApiModules & More, request: ApiRequest) => Promise<Answer>,
  ): ApiHandler<Answer>;
}

export function handlersOf<More>(
  modules: Pick<ClusterApiModules<More>, 'manager' | 'clock'>,
): Handlers<More> {
  return {
    reads: (handle) => async (request) => {
      const manager = requireManager(modules);
      const answer = (view: StoreView) =>
        asCaller(manager, request, (own) =>
          handle(scopedView(view, request.caller, request.action), request, own),
        );
      if (boolQuery(request.query, 'stale')) return markedStale(await answer(manager.store.view()));
      return answer(await freshView(manager, modules.clock, request.signal));
    },
    writes:
      <Answer extends Reply>(
        handle: (manager: ManagerApiModules & More, request: ApiRequest) => Promise<Answer>,
      ) =>
      async (request: ApiRequest) => {
        const manager = requireManager(modules);
        const { clock } = modules;
        const onLeader = async (own: ApiRequest): Promise<Reply> => {
          // A new leader may not have applied all committed entries yet.
          await freshView(manager, clock, own.signal);
          return asCaller(manager, own, (scoped) => handle(scoped, own));
        };
        // A forwarded reply has the bytes of the leader's answer.
        return (handleOnLeader({ ...manager, clock }, request, onLeader) as Promise<Answer>).catch(
          async (error: unknown) => {
            throw withDockerText(await withQuorumReason(error, manager));
          },
        );
      },
  };
}

async function asCaller<Answer, Manager extends ManagerApiModules>(
  manager: Manager,
  request: ApiRequest,
  handle: (scoped: Manager) => Promise<Answer> | Answer,
): Promise<Answer> {
  try {
    return await handle(managerFor(manager, request));
  } catch (error) {
    throw withMissingRight(error, manager.store.view(), request);
  }
}

/** Adds the header that marks a reply as possibly outdated. */
function markedStale<Answer extends Reply>(reply: Answer): Answer {
  return reply.kind === 'json' || reply.kind === 'bytes'
    ? { ...reply, headers: { ...reply.headers, 'shoal-stale': 'true' } }
    : reply;
}

/** Interval at which a waiting read checks whether it can still succeed. */
const CHECK_EVERY_MS = 500;

export interface FreshViewModules extends QuorumModules, Pick<ManagerApiModules, 'diskFull'> {
  readonly store: Pick<ManagerApiModules['store'], 'view' | 'readBarrier'>;
  readonly consensus: Pick<ManagerApiModules['consensus'], 'status' | 'leadership'>;
}

/**
 * Returns a view that contains all writes acknowledged before the call. Throws UNAVAILABLE if there is no leader, or if
 * this manager cannot catch up because its disk is full.
 */
export async function freshView(
  manager: FreshViewModules,
  clock: Pick<Clock, 'timer'>,
  signal?: AbortSignal,
): Promise<StoreView> {
  const { store, consensus, leaderless, diskFull } = manager;
  const isLeaderless = (): boolean => (leaderless?.()?.forMs ?? 0) > LEADER_WAIT_MS;
  if (isLeaderless()) throw await withQuorumReason(noLeaderError(), manager);
  const hopeless = new AbortController();
  const check = (): void => {
    if (isLeaderless()) hopeless.abort(noLeaderError());
    else if (diskFull?.()) hopeless.abort(new ShoalError('UNAVAILABLE', DISK_FULL));
    else cancel = clock.timer(CHECK_EVERY_MS, check);
  };
  let cancel = clock.timer(CHECK_EVERY_MS, check);
  try {
    await store.readBarrier(signal ? AbortSignal.any([signal, hopeless.signal]) : hopeless.signal);
    return store.view();
  } catch (error) {
    const hasNoLeader = consensus.leadership().leader === undefined && !signal?.aborted;
    throw await withQuorumReason(hasNoLeader ? noLeaderError() : error, manager);
  } finally {
    cancel();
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

/** Returns a number from 1 in the query; undefined if the query does not have the parameter. */
export function numberQuery({ query }: ApiRequest, name: string): number | undefined {
  const text = query.get(name);
  if (text === null) return undefined;
  if (/^[1-9]\d{0,8}$/.test(text)) return Number(text);
  throw invalid(`invalid ${name} ${JSON.stringify(text)}: expected a number from 1`);
}

/**
 * Returns the manager as the handler of one request gets it: with scoped views, and a `control` whose writes are guarded. Only
 * `store.copy()` has the rows of all projects, because a forecast needs them: scope what a reply takes from it.
 */
function managerFor<Manager extends ManagerApiModules>(
  manager: Manager,
  { caller, action }: Requester,
): Manager {
  const { store } = manager;
  let control: ManagerApiModules['control'] | undefined;
  return {
    ...manager,
    store: {
      view: () => scopedView(store.view(), caller, action),
      copy: () => store.copy(),
      readBarrier: (signal) => store.readBarrier(signal),
      subscribe: (applied) => subscribeAs(store, caller, applied),
    },
    get control() {
      control ??= manager.control.for({ caller, action });
      return control;
    },
  };
}
