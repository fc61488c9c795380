import type { ManagerApiModules } from '../../api/manager.ts';
import { type Requester, subscribeAs } from './guard.ts';
import { scopedView } from './scoped-view.ts';

/**
 * Returns the manager as the handler of one request gets it: with scoped views, and a `control` whose writes are guarded. Only
 * `store.copy()` has the rows of all projects, because a forecast needs them: scope what a reply takes from it.
 */
export function managerFor(manager: ManagerApiModules, { caller, action }: Requester): ManagerApiModules {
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
