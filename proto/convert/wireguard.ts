import type * as wire from '../gen/shoal.ts';
import type { NodeId } from '../types/ids.ts';
import type {
  ClusterWireguard,
  NodeWireguard,
  WireguardSettings,
  WireguardStage,
} from '../types/wireguard.ts';
import { flag, id, list, messageConverter, optional, since, text, uint32, word } from './shape.ts';

const stage = word<WireguardStage>('stage of WireGuard', { accept: true, send: true, require: true });
const keyRotations = optional(
  since({ release: '0.7.0', what: 'rotations of the keys of WireGuard' }, uint32),
);

export const wireguardSettings = messageConverter<WireguardSettings, wire.WireguardSettings>(
  'WireGuard settings',
  {
    port: uint32,
    stage,
    keyRotations: optional(uint32),
  },
);

export const clusterWireguard = messageConverter<ClusterWireguard, wire.ClusterWireguard>(
  'WireGuard of a cluster',
  {
    port: uint32,
    stage,
    isSwitchingOff: optional(flag),
    keyRotations,
  },
);

export const nodeWireguard = messageConverter<NodeWireguard, wire.NodeWireguard>('WireGuard of a node', {
  publicKey: text,
  stage,
  keyRotations,
  isUserspace: flag,
  unreached: list(id<NodeId>()),
  relayed: list(id<NodeId>()),
});
