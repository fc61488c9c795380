import type { LocalNetwork } from '../../../core/networks/node-network.ts';
import type { AttachmentRecord } from '../sandbox-record.ts';

/**
 * Sorts a container's networks as Docker does, for its default routes and for the lookup of names: by gateway priority, then
 * local networks before overlay networks, those with both families before those with one, and last by name. Overlay
 * networks of one priority keep their order.
 */
export function byGatewayOrder(
  attachments: readonly AttachmentRecord[],
  locals: ReadonlyMap<string, LocalNetwork>,
): AttachmentRecord[] {
  const nameOf = (on: AttachmentRecord): string => locals.get(on.networkId)?.name ?? '';
  return attachments.toSorted(
    (a, b) =>
      (b.gatewayPriority ?? 0) - (a.gatewayPriority ?? 0) ||
      gatewayCount(b) - gatewayCount(a) ||
      Number(nameOf(a) > nameOf(b)) - Number(nameOf(a) < nameOf(b)),
  );
}

/** An overlay network counts less than every local one. */
function gatewayCount({ overlay, gateway, ipv6 }: AttachmentRecord): number {
  return overlay === undefined ? [gateway, ipv6?.gateway].filter(Boolean).length : -1;
}
