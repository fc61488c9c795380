import { randomBytes } from 'node:crypto';
import type { Clock } from '#proto/base/clock.ts';
import type { EncryptionMode } from '#proto/types/encryption.ts';
import type { NodeDescription } from '#proto/types/objects.ts';
import { runProgram } from '../../core/linux/net/net-program.ts';
import type { NodeNetwork } from '../../core/networks/node-network.ts';
import { hasTap } from '../tunnel/tap.ts';

/** Returns how this machine can encrypt overlay networks. */
export async function encryptionModes(modules: {
  readonly clock: Pick<Clock, 'timer'>;
}): Promise<EncryptionMode[]> {
  return [
    ...((await hasEsp(modules)) ? (['esp'] as const) : []),
    ...(hasTap() ? (['userspace'] as const) : []),
  ];
}

/** Returns what managers must know about the encryption of this node. */
export function encryptionOf(
  modes: readonly EncryptionMode[],
  { espSession, wireguard }: Pick<NodeNetwork, 'espSession' | 'wireguard'>,
): Pick<NodeDescription, 'encryptionModes' | 'espSession' | 'wireguard'> {
  const tunnel = wireguard?.report();
  return {
    encryptionModes: modes,
    ...(tunnel && { wireguard: tunnel }),
    ...(modes.includes('esp') && espSession ? { espSession } : {}),
  };
}

/**
 * Whether the kernel has ESP with AES-GCM. Adds a key in a new network namespace, which also loads the modules. Adding a
 * policy would prove nothing: the kernel accepts policies even without ESP.
 */
async function hasEsp(modules: { readonly clock: Pick<Clock, 'timer'> }): Promise<boolean> {
  const key = `0x${randomBytes(20).toString('hex')}`;
  const state = 'src 10.1.0.1 dst 10.1.0.2 proto esp spi 0x100 mode transport aead rfc4106(gcm(aes))';
  const argv = ['unshare', '--net', 'ip', 'xfrm', 'state', 'add', ...state.split(' '), key, '128'] as const;
  const { code } = await runProgram(undefined, [...argv], '', modules).catch(() => ({ code: 1 }));
  return code === 0;
}
