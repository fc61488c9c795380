import type { Requester } from '../control/control.ts';
import { subscribeAs } from '../projects/guard.ts';
import { scopedView } from '../projects/scoped-view.ts';
import type { ManagerApiModules } from './manager.ts';

/**
 * Returns the manager as the handler of one request gets it: with scoped views, and a `control` whose writes are guarded. Only
 * `store.copy()` has the rows of all projects, because a forecast needs them: scope what a reply takes from it.
 */
export function managerFor<Manager extends ManagerApiModules>(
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
