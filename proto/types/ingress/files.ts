import { decodeText } from '../../base/text.ts';
import type { LabelMap } from '../specs.ts';
import { STACK_LABEL } from '../stacks.ts';

/*
 * The keys of `NodeAssignments.ingressFiles`.
 */

/** Begins the key of a chain and its private key, in PEM. The host name or wildcard follows. */
export const CERTIFICATE_PREFIX = 'certificate/';

export const DEFAULT_CERTIFICATE_KEY = 'default-certificate';

/**
 * Returns the key of the secret or config that a route calls `name`. A name means the same object to all services of a
 * stack, and the key stays when that object gets a new version.
 */
export function routeFileKey(kind: 'secret' | 'config', name: string, labels: LabelMap | undefined): string {
  return `${kind}/${JSON.stringify([labels?.[STACK_LABEL], name])}`;
}

/** The settings of a route that name a secret or config which ingress nodes get as it is. */
export const SERVED_FILES = [
  ['secret', 'basicAuthSecret'],
  ['config', 'maintenanceConfig'],
  ['secret', 'bypassSecret'],
  ['config', 'errorConfig'],
  ['config', 'error502Config'],
  ['config', 'error503Config'],
  ['config', 'error504Config'],
] as const;

/** The settings of a route that name a secret or config. */
export const ROUTE_FILES = [
  ['secret', 'certificateSecret'],
  ['secret', 'keySecret'],
  ...SERVED_FILES,
] as const;

/** Bytes of an unknown encoding are replaced, so that the rest of a page or of a list of users still works. */
export function servedTextOf(data: Uint8Array): string {
  try {
    return decodeText(data);
  } catch {
    return new TextDecoder().decode(data);
  }
}
