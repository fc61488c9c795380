import { deepStrictEqual } from 'node:assert';
import { DataPlaneRows, type SharedTable } from '#manager/dispatcher/plan/data-plane.ts';
import { changedRows } from '#manager/dispatcher/plan/touched.ts';
import type { Store, StoreView } from '#manager/store/view.ts';

/** A wrong row stays wrong until it changes, so not every entry needs a comparison. */
const ENTRIES_PER_COMPARISON = 16;

/** Asserts that the rows which a dispatcher keeps up to date entry by entry equal those computed from the whole store. */
export function checkSharedRows(store: Pick<Store, 'view' | 'subscribe'>): void {
  const kept = new DataPlaneRows(store.view());
  store.subscribe((batch) => {
    const view = store.view();
    kept.update(view, changedRows(batch, view));
    if (batch.version % ENTRIES_PER_COMPARISON === 0)
      deepStrictEqual(contentOf(kept, view), contentOf(new DataPlaneRows(view), view));
  });
}

function contentOf({ peers, services, endpoints, ingressFiles }: DataPlaneRows, view: StoreView): unknown[] {
  const networks = new Set([...view.networks.all()].map(({ id }) => id));
  const rowsOf = <Id, Row>(table: SharedTable<Id, Row>): unknown[] =>
    ['all' as const, ...networks].map(
      (key) => new Map([...table.idsOn(key)].map((id) => [id, table.get(id, networks)])),
    );
  return [rowsOf(peers), rowsOf(services), rowsOf(endpoints), rowsOf(ingressFiles)];
}
