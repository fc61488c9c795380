import { NS_PER_MS } from '#proto/base/duration.ts';
import { mayTake, seesCommands } from '#proto/http/access.ts';
import type { NameKind } from '#proto/http/ownership.ts';
import { isOfProject, projectNameOf } from '#proto/types/access/project-id.ts';
import { ALL_PROJECTS, DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { EngineEvent } from '../../core/events.ts';
import { events } from '../events.ts';
import { redactedEvent } from './redaction.ts';
import { type Rule, type Scope, visibleProjects } from './scope.ts';

/** How long a stream relies on the project of an object. Each health check causes three events. */
const KNOWN_MS = 1_000;
const KNOWN_MAX = 10_000;

export const streamOwnEvents: Rule = (scope) => {
  const visibility = new EventVisibility(scope);
  return events(scope.engine, scope.request, (event) => visibility.shown(event));
};

/** Decides which events the caller of one stream gets. Those of images, local networks and the daemon are the administrator's. */
class EventVisibility {
  readonly #scope: Scope;
  readonly #known = new Map<string, { readonly answer: string | undefined; readonly atMs: number }>();

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  async shown(event: EngineEvent): Promise<EngineEvent | undefined> {
    if (event.type === 'node') return event;
    const project = await this.#visibleProjectOf(event);
    if (project === undefined) return undefined;
    return seesCommands(this.#scope.request.caller, project) ? event : redactedEvent(event);
  }

  async #visibleProjectOf(event: EngineEvent): Promise<string | undefined> {
    const { type, id, owner = {} } = event;
    if (owner.project !== undefined) return await this.#recordedProject(owner.project, event);
    if (owner.serviceId === undefined)
      return type === 'volume' ? await this.#ask('volume', id, event) : undefined;
    const present = await this.#ask('service id', owner.serviceId, event);
    // The events of a removed container stay with the project in which it was created, also when its service is gone.
    const isRemoved = this.#scope.engine.modules.containers.get(id) === undefined;
    if (present !== undefined || !isRemoved || owner.firstProject === undefined) return present;
    return await this.#recordedProject(owner.firstProject, event);
  }

  /** Returns the name in a recorded id, if the caller may view that very project. A role in all projects covers removed ones. */
  async #recordedProject(recorded: string, event: EngineEvent): Promise<string | undefined> {
    const { caller } = this.#scope.request;
    const name = projectNameOf(recorded);
    if (!mayTake(caller, 'view', name)) return undefined;
    if (name === DEFAULT_PROJECT || mayTake(caller, 'view', ALL_PROJECTS)) return name;
    const id = await this.#ask('project', name, event);
    return id !== undefined && isOfProject(id, recorded, Number(event.timeNs) / NS_PER_MS) ? name : undefined;
  }

  async #ask(kind: NameKind, name: string, { action }: EngineEvent): Promise<string | undefined> {
    const key = `${kind}/${name}`;
    const atMs = this.#scope.engine.modules.clock.monotonicMs();
    const known = this.#known.get(key);
    // The managers may have forgotten an object by the time that the node removes what is left of it.
    if (known && (action === 'destroy' || atMs - known.atMs < KNOWN_MS)) return known.answer;
    const answer = (await visibleProjects(this.#scope, kind, [name])).get(name);
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.set(key, { answer, atMs });
    return answer;
  }
}
