import type { Node } from '#proto/types/objects.ts';
import { isOlderEngine } from '#proto/types/version.ts';

/** The first release whose nodes have the RPC service `NodeImages`. */
const SINCE = '0.4.0';

/** Whether the leader can ask a node to fetch or keep images. */
export function takesImageCalls({ status, description }: Node): boolean {
  if (status.state !== 'ready' || description === undefined) return false;
  return description.peerAddr !== '' && !isOlderEngine(description.engine.version, SINCE);
}
