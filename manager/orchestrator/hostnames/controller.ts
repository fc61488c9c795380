import type { LazyTask } from '#proto/types/lazy-task.ts';
import type { Service } from '#proto/types/objects.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import type { Controller } from '../controller.ts';
import { servicesInScope } from '../in-scope.ts';
import { EMPTY_PLAN } from '../plans.ts';
import { keepsNodeNames, nodeNameChanges } from './node-names.ts';
import { inheritedHostnameOf, keepsHostnames, restoredHostnameOf, tasksBySlot } from './slots.ts';

/** Limit on the kept names of services that no longer exist. */
const UNUSED_MAX = 10_000;

/**
 * Stores the host name that a slot inherits, before the reaper deletes the task that had it. It waits until that task is
 * replaced or removed, so that most slots need no row. Also stores the names of nodes on which data depends.
 */
export const hostnameController: Controller = {
  name: 'hostnames',
  plan(view, { scope }) {
    const changes = servicesInScope(view, scope).flatMap((service) => [
      ...(keepsHostnames(service) ? planService(view, service) : []),
      ...(keepsNodeNames(service.spec) ? nodeNameChanges(view, service) : []),
    ]);
    if (changes.length === 0) return EMPTY_PLAN;
    return { changes: [...changes, ...dropUnused(view)] };
  },
};

function planService(view: StoreView, service: Service): Change[] {
  return [...tasksBySlot(view, service)].flatMap(([id, tasks]): Change[] => {
    const changing = tasks.findLast(comesOrGoes);
    const name = changing && (restoredHostnameOf(view, changing) ?? inheritedHostnameOf(view, id, tasks));
    if (name === undefined || name === view.hostnames.get(id)?.name) return [];
    return [{ kind: 'putHostname', hostname: { id, name } }];
  });
}

function comesOrGoes({ state, desired }: LazyTask): boolean {
  return state < TaskState.Running || desired === TaskState.Remove;
}

function dropUnused({ hostnames, services }: StoreView): Change[] {
  if (hostnames.size <= UNUSED_MAX) return [];
  return [...hostnames.all()]
    .filter(({ id }) => services.byName(id.slice(0, id.lastIndexOf('.'))) === undefined)
    .sort((a, b) => b.version - a.version)
    .slice(UNUSED_MAX)
    .map(({ id }) => ({ kind: 'delete', table: 'hostname', id }));
}
