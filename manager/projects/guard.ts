import { assert } from '#proto/base/assert.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { Requester } from '../control/control.ts';
import { confined } from '../orchestrator/policy/placement.ts';
import type { Change, Update } from '../store/changes.ts';
import type { Store } from '../store/view.ts';
import { Claims } from './claims.ts';
import { judge } from './judge.ts';
import { socketMakerChanges } from './makers.ts';
import { scopedDraft, scopedView } from './scoped-view.ts';

type RequestStore = Pick<Store, 'view' | 'update' | 'draft' | 'subscribe'>;

/**
 * Returns the store as one request may use it. Views are scoped, and each update gets its author and the owners of its new
 * objects. `mutex` is held from the judgement of an update until it is applied, so two cannot take the same name or quota.
 */
export function guardedStore(store: RequestStore, { caller, action }: Requester, mutex: Mutex): RequestStore {
  const write = async (update: Update): Promise<number> =>
    await store.update({ ...update, author: caller.name, changes: admitted(store, caller, update.changes) });
  return {
    view: () => scopedView(store.view(), caller, action),
    draft: () => scopedDraft(store.draft(), caller, action),
    subscribe: (applied) => subscribeAs(store, caller, applied),
    update: (update) => (caller.rights.isAdministrator ? write(update) : mutex.run(() => write(update))),
  };
}

/** Tells other callers than administrators only that the store has changed. */
export function subscribeAs(
  store: Pick<Store, 'subscribe'>,
  { rights }: Caller,
  applied: Parameters<Store['subscribe']>[0],
): () => void {
  return store.subscribe(
    rights.isAdministrator ? applied : ({ version }) => applied({ version, events: [] }),
  );
}

/**
 * Returns the changes to write for a caller's transaction, with the owners of its new objects. Throws FORBIDDEN or CONFLICT if
 * the caller may not make it. `store` is not scoped.
 */
export function admitted(
  store: Pick<Store, 'view' | 'draft'>,
  caller: Caller,
  requested: readonly Change[],
): readonly Change[] {
  const { isAdministrator } = caller.rights;
  const before = store.view();
  assert(before.whole === undefined, 'a write is judged on the rows of all projects');
  const makers = socketMakerChanges(store, caller, requested);
  if (isAdministrator && before.owners.size === 0 && caller.project === undefined)
    return [...makers, ...requested];
  const changes = isAdministrator ? requested : confined(requested);
  const draft = store.draft();
  const events = draft.apply(...changes);
  const claims = new Claims(before, draft, caller);
  claims.record(events);
  if (!isAdministrator) judge(claims, events);
  // With the owners first, subscribers know the project of each new object.
  return [...claims.changes, ...makers, ...changes];
}
