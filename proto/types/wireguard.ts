import type { NodeId } from './ids.ts';

export const WIREGUARD_PORT = 51_820;

/**
 * The steps from clear text to WireGuard; switching off takes them backwards. Nodes in neighbouring stages understand each other.
 * `accept`: nodes have the tunnel and the lower MTU. `send`: they send through it. `require`: they drop what arrives beside it.
 */
export const WIREGUARD_STAGES = ['accept', 'send', 'require'] as const;
export type WireguardStage = (typeof WIREGUARD_STAGES)[number];

/** What a node needs to know of the cluster's tunnel. */
export interface WireguardSettings {
  /** UDP, the same on all nodes. */
  readonly port: number;
  readonly stage: WireguardStage;
  /** Counts the requested rotations. A node makes a new key when it changes. */
  readonly keyRotations?: number;
}

export interface ClusterWireguard extends WireguardSettings {
  readonly isSwitchingOff?: boolean;
}

/** What a node reports of its tunnel. */
export interface NodeWireguard {
  /** In base64. A node makes a new key after each boot and each rotation. */
  readonly publicKey: string;
  /** The stage that it has applied. */
  readonly stage: WireguardStage;
  /** The cluster's count of rotations when it made its key. */
  readonly keyRotations?: number;
  /** The kernel has no WireGuard, so wireguard-go runs. */
  readonly isUserspace: boolean;
  /** The nodes that are up, but from which no packet of full size comes back. */
  readonly unreached: readonly NodeId[];
  /** The nodes that it reaches only through a manager. */
  readonly relayed: readonly NodeId[];
}

/** Whether nodes send their packets through the tunnel. */
export function carriesTraffic(settings: Pick<WireguardSettings, 'stage'> | undefined): boolean {
  return settings !== undefined && settings.stage !== 'accept';
}

/** Whether nothing passes beside the tunnel any more. Containers on encrypted networks start only then. */
export function requiresTunnel(settings: Pick<WireguardSettings, 'stage'> | undefined): boolean {
  return settings?.stage === 'require';
}

/** Whether a text is a key of 32 bytes in base64. It becomes an argument of `wg`. */
export function isWireguardKey(text: string): boolean {
  return /^[A-Za-z0-9+/]{42}[AEIMQUYcgkosw048]=$/.test(text);
}
