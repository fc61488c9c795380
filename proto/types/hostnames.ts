import type { Stored } from './objects.ts';

/** The host name that a slot has taken over from a container that was named after its id. It outlives the service, as data does. */
export interface KeptHostname extends Stored {
  /**
   * `SERVICE.SLOT`, with the service's name; for a global service `SERVICE.NODE`, with the node's id.
   * `SERVICE.@NODE` has the value of `.Node.Hostname` for the service's tasks on that node.
   */
  readonly id: string;
  readonly name: string;
}

export const SHORT_ID_CHARS = 12;

/**
 * Ends the id of a task's container that was given a host name. Managers must tell such containers from the others.
 */
const NAMED_SUFFIX = '686f73746e61';

/** Returns a random container id, changed to say that the container was given a host name. */
export function namedContainerId(id: string): string {
  return id.slice(0, -NAMED_SUFFIX.length) + NAMED_SUFFIX;
}

/** Returns the host name of a task's container whose spec has none; undefined if the container has the name of its slot. */
export function hostnameFromId(id: string): string | undefined {
  return id.endsWith(NAMED_SUFFIX) ? undefined : id.slice(0, SHORT_ID_CHARS);
}

/** Whether a host name is the short id of a container. */
export function isContainerId(hostname: string | undefined): hostname is string {
  return hostname?.length === SHORT_ID_CHARS && /^[0-9a-f]+$/.test(hostname);
}
