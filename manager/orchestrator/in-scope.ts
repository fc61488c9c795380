import type { ServiceId } from '#proto/types/ids.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import { isJob, type ServiceMode } from '#proto/types/specs.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../store/view.ts';
import type { Scope } from './controller.ts';
import { ServiceState } from './service-state.ts';

/** The state of every replicated and global service in scope that is not asleep or being removed. */
export function serviceStates(view: StoreView, scope: Scope): ServiceState[] {
  return statesWhere(view, scope, (mode) => !isJob(mode));
}

/** The state of every job in scope that is not being removed. */
export function jobStates(view: StoreView, scope: Scope): ServiceState[] {
  return statesWhere(view, scope, isJob);
}

function statesWhere(
  view: StoreView,
  scope: Scope,
  isIncluded: (mode: ServiceMode) => boolean,
): ServiceState[] {
  return servicesInScope(view, scope)
    .filter(({ pendingDelete, asleep, spec }) => !pendingDelete && !asleep && isIncluded(spec.mode))
    .map((service) => stateOf(view, service));
}

function newStates(): Map<ServiceId, ServiceState> {
  return new Map();
}

/** Returns the state of a service in a draft. Controllers share it until the service or one of its tasks changes. */
export function stateOf(draft: StoreView, service: Service): ServiceState {
  const states = draft.cached(newStates);
  const known = states.get(service.id);
  if (known?.isCurrent(service)) return known;
  const state = new ServiceState(draft, service);
  states.set(service.id, state);
  return state;
}

/** The stored services in scope, in order of their ids. */
export function servicesInScope(view: StoreView, scope: Scope): Service[] {
  return [...scope.services].sort().flatMap((id) => view.services.get(id) ?? []);
}

/** The stored nodes in scope, in order of their ids. */
export function nodesInScope(view: StoreView, scope: Scope): Node[] {
  return [...scope.nodes].sort().flatMap((id) => view.nodes.get(id) ?? []);
}

/** The stored volumes in scope and those of the services in scope, in order of their names. */
export function volumesInScope({ volumes }: StoreView, scope: Scope): Volume[] {
  if (volumes.size === 0) return [];
  const used = [...scope.services].flatMap((id) => volumes.byService(id)).map(({ id }) => id);
  return [...new Set([...scope.volumes, ...used])].sort().flatMap((name) => volumes.get(name) ?? []);
}
