import { meshBucketAddress } from '../mesh.ts';
import type { HttpRoute } from './route.ts';

/* The address and port at which an ingress node reaches a task. */

const HTTP_PORT = 80;
/** Limit on the ports in a task's status: an image may expose a range of thousands. */
const IMAGE_PORTS_MAX = 8;

/** Returns the TCP ports among an image's `ExposedPorts`, ascending. Of many ports, only the lowest and port 80 are kept. */
export function imagePortsOf(exposed: Readonly<Record<string, unknown>> | null | undefined): number[] {
  const numbers = Object.keys(exposed ?? {}).map((key) => Number(/^(\d{1,5})(?:\/tcp)?$/i.exec(key)?.[1]));
  const ports = [...new Set(numbers)].filter((port) => port > 0 && port <= 65_535).sort((a, b) => a - b);
  return ports.filter((port, index) => index < IMAGE_PORTS_MAX || port === HTTP_PORT);
}

/**
 * Returns the port to which a route's requests go: that of its label, else the image's only TCP port, else 80 if it is among
 * several. Undefined if there is no such port, or if the task has not reported its image's ports yet.
 */
export function portOfTask(
  { port }: Pick<HttpRoute, 'port'>,
  imagePorts: readonly number[] | undefined,
): number | undefined {
  if (port !== undefined || imagePorts === undefined) return port;
  return imagePorts.length === 1 ? imagePorts[0] : imagePorts.find((each) => each === HTTP_PORT);
}

/** Returns the error for a route whose port `portOfTask` cannot choose. */
export function whyNoPort(imagePorts: readonly number[], routeName = ''): string {
  const found = imagePorts.length === 0 ? 'no TCP port' : `several TCP ports (${imagePorts.join(', ')})`;
  const label = `shoal.http.${routeName === '' ? '' : `${routeName}.`}port`;
  return `the image exposes ${found}: set the label ${label} to the port on which the program listens`;
}

/**
 * Returns the address at which the node with `meshIndex` reaches a task; undefined until the task has a mesh address.
 * `hostAddr` is the address of the task's node if the task is in the host's network.
 */
export function addressOfTask(
  { meshAddr, hostAddr }: { readonly meshAddr?: string | undefined; readonly hostAddr?: string | undefined },
  meshIndex: number,
): string | undefined {
  return hostAddr ?? (meshAddr === undefined ? undefined : meshBucketAddress(meshAddr, meshIndex));
}
