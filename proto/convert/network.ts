import type * as wire from '../gen/shoal.ts';
import type { EncryptionMode, NetworkEncryption, NetworkKey } from '../types/encryption.ts';
import type { NetworkId } from '../types/ids.ts';
import type { Network } from '../types/objects.ts';
import type { IpamConfig, IpamOptions, NetworkSpec } from '../types/specs.ts';
import { rowConverter } from './common.ts';
import {
  type Converter,
  flag,
  id,
  list,
  messageConverter,
  optional,
  optionalList,
  text,
  textMap,
  uint32,
  uint64,
  word,
} from './shape.ts';

export const ipamConfigs: Converter<readonly IpamConfig[], wire.IpamConfigList> = optionalList(
  messageConverter<IpamConfig, wire.IpamConfig>('IPAM config', {
    subnet: optional(text),
    range: optional(text),
    gateway: optional(text),
    auxiliary: optional(textMap),
  }),
);

const ipam = messageConverter<IpamOptions, wire.IpamOptions>('IPAM options', {
  driver: optional(text),
  options: optional(textMap),
  configs: optional(ipamConfigs),
});

export const networkSpec = messageConverter<NetworkSpec, wire.NetworkSpec>('network spec', {
  name: text,
  labels: optional(textMap),
  driver: optional(text),
  options: optional(textMap),
  ipv6: optional(flag),
  internal: optional(flag),
  attachable: optional(flag),
  ingress: optional(flag),
  ipam: optional(ipam),
  configFrom: optional(text),
});

export const networkEncryption = messageConverter<NetworkEncryption, wire.NetworkEncryption>(
  'encryption of a network',
  {
    mode: word<EncryptionMode>('encryption mode', { esp: true, userspace: true }),
    keys: list(messageConverter<NetworkKey, wire.NetworkKey>('network key', { id: uint32, secret: text })),
    rotatedAtMs: uint64,
  },
);

export const network = rowConverter<Network, wire.Network>('network', {
  id: id<NetworkId>(),
  spec: networkSpec,
  vni: optional(uint32),
  ipam: optional(ipamConfigs),
  pendingDelete: optional(flag),
  encryption: optional(networkEncryption),
});
