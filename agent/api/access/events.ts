import { mayTake } from '#proto/http/access.ts';
import type { NameKind } from '#proto/http/ownership.ts';
import type { EngineEvent } from '../../core/events.ts';
import { events } from '../events.ts';
import { type Rule, type Scope, visibleProjects } from './scope.ts';

/** How long a stream relies on the project of an object. Each health check causes three events. */
const KNOWN_MS = 1_000;
const KNOWN_MAX = 10_000;

export const streamOwnEvents: Rule = (scope) => {
  const visibility = new EventVisibility(scope);
  return events(scope.engine, scope.request, (event) => visibility.isVisible(event));
};

/** Decides which events the caller of one stream gets. Those of images, local networks and the daemon are the administrator's. */
class EventVisibility {
  readonly #scope: Scope;
  readonly #known = new Map<string, { readonly isVisible: boolean; readonly atMs: number }>();

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  async isVisible(event: EngineEvent): Promise<boolean> {
    const { type, id, owner = {} } = event;
    if (type === 'node') return true;
    if (owner.project !== undefined) return mayTake(this.#scope.request.caller, 'view', owner.project);
    if (owner.serviceId !== undefined)
      return (await this.#mayView('service id', owner.serviceId, event)) || this.#wasOwn(event);
    return type === 'volume' && (await this.#mayView('volume', id, event));
  }

  /** The events of a removed container stay with the project in which it was created, also when its service is gone. */
  #wasOwn({ id, owner }: EngineEvent): boolean {
    const { engine, request } = this.#scope;
    if (owner?.firstProject === undefined || engine.modules.containers.get(id) !== undefined) return false;
    return mayTake(request.caller, 'view', owner.firstProject);
  }

  async #mayView(kind: NameKind, name: string, { action }: EngineEvent): Promise<boolean> {
    const key = `${kind}/${name}`;
    const atMs = this.#scope.engine.modules.clock.monotonicMs();
    const known = this.#known.get(key);
    // The managers may have forgotten an object by the time that the node removes what is left of it.
    if (known && (action === 'destroy' || atMs - known.atMs < KNOWN_MS)) return known.isVisible;
    const isVisible = (await visibleProjects(this.#scope, kind, [name])).has(name);
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.set(key, { isVisible, atMs });
    return isVisible;
  }
}
