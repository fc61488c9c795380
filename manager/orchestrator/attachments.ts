import type { ContainerAttachment } from '#proto/types/objects.ts';
import type { StoreView } from '../store/view.ts';

/** Returns the attachments of users' containers, which keep their networks in use. */
export function standaloneAttachments({
  attachments,
}: Pick<StoreView, 'attachments'>): ContainerAttachment[] {
  return [...attachments.all()].filter(({ serviceId }) => serviceId === undefined);
}
