import type { Descriptor } from './oci.ts';

/** The result of a build instruction in a cache that other machines can use. */
export interface PortableInstruction {
  /** The cache key of the instruction: 64 hex digits. */
  readonly key: string;
  /** The image config as JSON. */
  readonly config: string;
  /** The layers of the image, base first. */
  readonly layers: readonly Descriptor[];
}
