import type { NodeMemory } from '../../linux/cgroups/cgroup-memory.ts';
import type { HostConfig } from '../container-types.ts';
import { PRIORITIES } from '../priorities.ts';

const MIB = 1024 ** 2;
/** The reserve lets tasks grow and keep some page cache during a build. */
const RESERVE = { share: 0.1, bytesMin: 64 * MIB, bytesMax: 1024 * MIB };
/** The smallest memory limit that Docker accepts. */
const INSTRUCTION_BYTES_MIN = 6 * MIB;
/** Small servers rely on swap for builds. The rest stays for tasks. */
const SWAP_SHARE = 0.5;

/**
 * Returns the memory that a node can spare for all its build instructions, of which they use `instructionsBytes` now. It is never more than is
 * free: on a full node the kernel prefers a large task to a small instruction, whatever their scores. The reserve takes at most half, so
 * that small instructions also run on a node that is nearly full.
 */
export function spareBytesOf(
  { totalBytes, availableBytes }: Pick<NodeMemory, 'totalBytes' | 'availableBytes'>,
  instructionsBytes: number,
): number {
  const reserveBytes = Math.min(RESERVE.bytesMax, Math.max(RESERVE.bytesMin, totalBytes * RESERVE.share));
  const freeBytes = Math.min(totalBytes, availableBytes + instructionsBytes);
  const spareBytes = Math.max(freeBytes - reserveBytes, freeBytes / 2);
  return Math.max(INSTRUCTION_BYTES_MIN, Math.floor(spareBytes / MIB) * MIB);
}

/** Returns the settings of an instruction's container that yields to tasks. The limits of the request win. */
export function withInstructionLimits(
  requested: Partial<HostConfig>,
  spareBytes: number,
  freeSwapBytes: number,
): Partial<HostConfig> {
  const swapBytes = Math.floor((freeSwapBytes * SWAP_SHARE) / MIB) * MIB;
  return {
    ...PRIORITIES.build,
    ...requested,
    ...(!requested.Memory && { Memory: spareBytes, MemorySwap: spareBytes + swapBytes }),
  };
}
