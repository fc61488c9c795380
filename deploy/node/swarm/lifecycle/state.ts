import { assert } from '#proto/base/assert.ts';
import type { SwarmServices } from '../swarm-services.ts';
import type { SwarmSettings } from '../swarm-settings.ts';

/** State of this node's membership in a swarm. The kinds are those of `LocalNodeState` in GET /info. */
export type SwarmState = Inactive | Pending | Active | Locked | Failed;

interface Inactive {
  readonly kind: 'inactive';
}

/** The swarm services are starting, or were stopped for a leave or a restart. */
interface Pending {
  readonly kind: 'pending';
  readonly settings: SwarmSettings;
}

interface Active {
  readonly kind: 'active';
  readonly settings: SwarmSettings;
  readonly services: SwarmServices;
}

/** The node's private key is encrypted. The services start once the node is unlocked. */
interface Locked {
  readonly kind: 'locked';
  readonly settings: SwarmSettings;
}

/** The services could not be started or the node could not leave. Its files are kept until the user leaves. */
interface Failed {
  readonly kind: 'error';
  readonly error: string;
  /** Undefined if the settings could not be read. */
  readonly settings: SwarmSettings | undefined;
}

export type SwarmEvent =
  | { readonly kind: 'starting'; readonly settings: SwarmSettings }
  | { readonly kind: 'started'; readonly settings: SwarmSettings; readonly services: SwarmServices }
  | { readonly kind: 'stopped' }
  /** A restarted daemon found the node's private key encrypted. */
  | { readonly kind: 'locked'; readonly settings: SwarmSettings }
  | { readonly kind: 'failed'; readonly error: string }
  /** Everything that the node stored for the swarm is deleted. */
  | { readonly kind: 'erased' };

/** Returns the state after the event. Throws InvariantError if the event is not possible in this state. */
export function nextState(state: SwarmState, event: SwarmEvent): SwarmState {
  const next = successor(state, event);
  assert(next !== undefined, `the swarm state "${state.kind}" allows no event "${event.kind}"`);
  return next;
}

function successor(state: SwarmState, event: SwarmEvent): SwarmState | undefined {
  switch (event.kind) {
    case 'starting':
      return state.kind === 'active' ? undefined : { kind: 'pending', settings: event.settings };
    case 'started':
      return state.kind === 'pending' ? { ...event, kind: 'active' } : undefined;
    case 'stopped':
      return state.kind === 'active' ? { kind: 'pending', settings: state.settings } : undefined;
    case 'locked':
      return state.kind === 'inactive' ? { kind: 'locked', settings: event.settings } : undefined;
    case 'failed':
      if (state.kind !== 'inactive' && state.kind !== 'pending') return undefined;
      return { kind: 'error', error: event.error, settings: settingsOf(state) };
    case 'erased':
      return state.kind === 'inactive' || state.kind === 'active' ? undefined : { kind: 'inactive' };
  }
}

/** Returns the node's settings in the swarm; undefined if it is in none or they could not be read. */
export function settingsOf(state: SwarmState): SwarmSettings | undefined {
  return state.kind === 'inactive' ? undefined : state.settings;
}

/** Returns why the node's services or its manager do not run. */
export function failureOf(state: SwarmState): string | undefined {
  if (state.kind === 'error') return state.error;
  return state.kind === 'active' ? state.services.manager.failure : undefined;
}
