import type { Node } from '#proto/types/objects.ts';

/** Whether the leader can ask a node to fetch or keep images. */
export function takesImageCalls({ status, description }: Node): boolean {
  return status.state === 'ready' && Boolean(description?.peerAddr);
}
