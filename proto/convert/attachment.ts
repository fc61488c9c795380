import type * as wire from '../gen/shoal.ts';
import type { AttachmentId, NetworkId, NodeId, ServiceId } from '../types/ids.ts';
import type { ContainerAttachment } from '../types/objects.ts';
import { rowConverter } from './common.ts';
import { id, list, optional, since, text } from './shape.ts';

export const containerAttachment = rowConverter<ContainerAttachment, wire.ContainerAttachment>('attachment', {
  id: id<AttachmentId>(),
  networkId: id<NetworkId>(),
  nodeId: id<NodeId>(),
  names: list(text),
  requestedAddress: optional(text),
  address: optional(text),
  serviceId: optional(since({ release: '0.7.0', what: 'the log of a database' }, id<ServiceId>())),
});
