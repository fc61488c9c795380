import type { NodeMemory } from '../../linux/cgroups/cgroup-memory.ts';
import type { HostConfig } from '../container-types.ts';
import { PRIORITIES } from '../priorities.ts';

const MIB = 1024 ** 2;
/** The reserve lets tasks grow and keep some page cache during a build. */
const RESERVE = { share: 0.1, bytesMin: 64 * MIB, bytesMax: 1024 * MIB };
/** Small steps also run on a full node. Their score protects the tasks. */
const STEP_BYTES_MIN = 128 * MIB;
/** Small servers rely on swap for builds. The rest stays for tasks. */
const SWAP_SHARE = 0.5;

/**
 * Returns the memory that a node can spare for a build step. `stepsBytes` is what other steps use now. It counts as available,
 * because a limit lasts for the whole step, while they may end at once. If parallel steps need too much together, their score
 * makes the kernel kill one of them.
 */
export function spareBytesOf(
  { totalBytes, availableBytes }: Pick<NodeMemory, 'totalBytes' | 'availableBytes'>,
  stepsBytes: number,
): number {
  const reserveBytes = Math.min(RESERVE.bytesMax, Math.max(RESERVE.bytesMin, totalBytes * RESERVE.share));
  const spareBytes = Math.min(totalBytes, availableBytes + stepsBytes) - reserveBytes;
  return Math.max(STEP_BYTES_MIN, Math.floor(spareBytes / MIB) * MIB);
}

/** Returns the settings of a step's container that yields to tasks. The limits of the request win. */
export function withStepLimits(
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
