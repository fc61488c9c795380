import { ShoalError } from '#proto/base/errors.ts';
import type { Random } from '#proto/base/random.ts';
import { ENCRYPTED_OPTION, type NetworkEncryption, newEncryption } from '#proto/types/encryption.ts';
import type { NetworkSpec } from '#proto/types/specs.ts';
import type { StoreView } from '../store/view.ts';

/**
 * Returns the encryption mode and keys of a new network; undefined if it is not encrypted. The mode is `esp` if every node
 * that can encrypt supports ESP. It never changes later, because existing containers would lose their connections. Throws
 * FAILED_PRECONDITION if no node can encrypt.
 */
export function encryptionFor(
  view: StoreView,
  { name, options = {} }: NetworkSpec,
  atMs: number,
  random: Pick<Random, 'bytes'>,
): NetworkEncryption | undefined {
  if (!(ENCRYPTED_OPTION in options)) return undefined;
  const modes = [...view.nodes.all()].flatMap(({ description }) => {
    const own = description?.encryptionModes ?? [];
    return own.length > 0 ? [own] : [];
  });
  if (modes.length === 0)
    throw new ShoalError(
      'FAILED_PRECONDITION',
      `network ${name}: no node can encrypt it: nodes need Shoal 0.3.0 or later, and ESP in the kernel or the device /dev/net/tun`,
    );
  if (!modes.every((own) => own.includes('esp'))) return newEncryption('userspace', atMs, random);
  // All ESP networks share their keys: the kernel selects a key by source and destination node, not by network.
  for (const { encryption } of view.networks.all()) if (encryption?.mode === 'esp') return encryption;
  return newEncryption('esp', atMs, random);
}
