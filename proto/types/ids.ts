import type { Random } from '../base/random.ts';

/**
 * An id whose type contains the kind of object. Ids of cluster objects have 25 characters in base 36, as in Docker
 * Swarm.
 */
export type Id<Kind extends string> = string & { readonly __kind: Kind };
export type ClusterId = Id<'cluster'>;
export type NodeId = Id<'node'>;
export type ServiceId = Id<'service'>;
export type TaskId = Id<'task'>;
export type NetworkId = Id<'network'>;
/** The id of a secret or config. */
export type SecretOrConfigId = Id<'secret or config'>;
/** The id of a container's attachment to a network: `CONTAINER_ID/NETWORK_ID`. */
export type AttachmentId = Id<'attachment'>;

const ID_CHARS = 25;
const ID_SPACE = 36n ** BigInt(ID_CHARS);

/** Returns a new cluster-wide id: 128 random bits as 25 characters in base 36. */
export function newId<Kind extends string>(random: Random): Id<Kind> {
  return toId([...random.bytes(16)].reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n));
}

export function attachmentId(containerId: string, networkId: string): AttachmentId {
  return `${containerId}/${networkId}` as AttachmentId;
}

/** Whether an id belongs to an attachment rather than to a task. */
export function isAttachmentId(id: string): id is AttachmentId {
  return id.includes('/');
}

/** Returns the container and the network of an attachment. */
export function parseAttachmentId(id: AttachmentId): { containerId: string; networkId: NetworkId } {
  const [containerId = '', networkId = ''] = id.split('/');
  return { containerId, networkId: networkId as NetworkId };
}

/**
 * Returns the id of a service's task number `serial`. It is derived, so that all managers that apply a log entry, and a
 * leader that plans ahead, use the same id. `epoch` grows when a cluster is re-created after a lost quorum, so that
 * tasks of lost log entries never share an id with new ones.
 */
export function deriveTaskId(serviceId: ServiceId, epoch: number, serial: number): TaskId {
  return deriveId(`${serviceId}/${epoch}/${serial}`);
}

/** Returns an id that is the same for the same text. */
export function deriveId<Kind extends string>(text: string): Id<Kind> {
  return toId(hash128(text).reduce((sum, word) => (sum << 32n) | BigInt(word), 0n));
}

function toId<Kind extends string>(value: bigint): Id<Kind> {
  return (value % ID_SPACE).toString(36).padStart(ID_CHARS, '0') as Id<Kind>;
}

const SEEDS = [0x9368e53c, 0x586dcd20, 0x9ae16a3b, 0x2d358dcc];

/** The 128-bit finaliser of MurmurHash3 x86 over four lanes. Distributes well, but is not cryptographic. */
function hash128(text: string): number[] {
  const lanes = SEEDS.map((seed, lane) => {
    let state = seed | 0;
    for (let i = 0; i < text.length; i++) {
      const mixed = Math.imul(state ^ (text.charCodeAt(i) + lane * 0x101), 0x85ebca6b);
      state = mixed ^ (mixed >>> 13);
    }
    return state;
  });
  return lanes.map((lane, i) => finish((lane ^ Math.imul(lanes[(i + 1) % 4] as number, 0xc2b2ae35)) >>> 0));
}

function finish(word: number): number {
  let mixed = word ^ (word >>> 16);
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return (mixed ^ (mixed >>> 16)) >>> 0;
}

/** The epoch of a cluster that was never restored, or forced to continue alone. */
export const FIRST_EPOCH = 1;
