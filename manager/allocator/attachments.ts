import type { ContainerAttachment } from '#proto/types/objects.ts';
import type { Controller } from '../orchestrator/controller.ts';
import type { Change } from '../store/changes.ts';
import { AddressBook, type AddressPool } from './address-book.ts';

/**
 * Allocates an address to each new attachment of a container outside services. If no address is available, deletes the
 * attachment, which tells its node that the request failed. Also deletes the attachments of removed nodes and networks.
 */
export const attachmentAllocator: Controller = {
  name: 'attachments',
  plan(view, { usage }) {
    const addresses = new AddressBook(view, usage);
    const changes: Change[] = [];
    for (const attachment of view.attachments.all()) {
      const { id, nodeId, networkId } = attachment;
      const hasPlace = view.nodes.get(nodeId) !== undefined && view.networks.get(networkId) !== undefined;
      if (hasPlace && attachment.address !== undefined) continue;
      const address = hasPlace ? takeAddress(addresses.pool(networkId), attachment) : undefined;
      changes.push(
        address === undefined
          ? { kind: 'delete', table: 'attachment', id }
          : { kind: 'allocateAttachment', attachmentId: id, address },
      );
    }
    return { changes };
  },
};

function takeAddress(
  pool: AddressPool | undefined,
  { requestedAddress }: ContainerAttachment,
): string | undefined {
  return requestedAddress === undefined ? pool?.take() : pool?.takeRequested(requestedAddress);
}
