/* Encrypted overlay networks. Their packets leave a node only through WireGuard (wireguard.ts). */

/** The option of `docker network create` that asks for encryption. Its value has no effect, as in Docker. */
export const ENCRYPTED_OPTION = 'encrypted';

/** Returns the VXLAN port of encrypted networks. It appears only inside the tunnel, and lets rules drop their packets elsewhere. */
export function encryptedPort(dataPathPort: number): number {
  return dataPathPort + 2;
}

/** The ways in which 0.6.0 encrypts a network without WireGuard. */
export type EncryptionMode = 'esp' | 'userspace';

export interface NetworkKey {
  readonly id: number;
  readonly secret: string;
}

/** Marks a network as encrypted. This release reads none of the fields: stored networks have them, and 0.6.0 requires them. */
export interface NetworkEncryption {
  readonly mode: EncryptionMode;
  readonly keys: readonly NetworkKey[];
  readonly rotatedAtMs: number;
}

/** The mark of a new network. Without keys, 0.6.0 sends the network's packets through WireGuard or not at all. */
export const ENCRYPTED: NetworkEncryption = { mode: 'userspace', keys: [], rotatedAtMs: 0 };

/** What a node in the tunnel reports. A leader of 0.6.0 gives it no task of an encrypted network otherwise. */
export const ENCRYPTION_MODES: readonly EncryptionMode[] = ['esp', 'userspace'];
