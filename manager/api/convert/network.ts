import {
  booleanField,
  decodeBody,
  type Field,
  listField,
  objectField,
  textField,
  textMapField,
  withDefault,
} from '#proto/api/specs/fields.ts';
import { invalid } from '#proto/base/errors.ts';
import { fieldNames, type JsonObject } from '#proto/http/json-names.ts';
import type { Network } from '#proto/types/objects.ts';
import type { IpamConfig, IpamOptions, NetworkSpec } from '#proto/types/specs.ts';
import { isIpv4 } from '../../allocator/networks.ts';
import { VXLAN_IDS } from '../../allocator/vxlan-ids.ts';
import { timestamp } from './time.ts';

export const DRIVER_DEFAULT = 'overlay';

const ipamConfig = objectField<IpamConfig>({
  subnet: ['Subnet', textField],
  range: ['IPRange', textField],
  gateway: ['Gateway', textField],
  auxiliary: ['AuxiliaryAddresses', textMapField],
});
const ipamConfigs = listField(ipamConfig);

const ipam = objectField<IpamOptions>({
  driver: ['Driver', textField],
  options: ['Options', textMapField],
  configs: ['Config', ipamConfigs],
});

const configReference = objectField<{ readonly name?: string }>({ name: ['Network', textField] });

const configFrom: Field<string> = {
  decode: (json, path) => configReference.decode(json, path)?.name,
  encode: (name) => name && configReference.encode({ name }),
};

const request = objectField<NetworkSpec>(
  {
    name: ['Name', withDefault(textField, '')],
    labels: ['Labels', textMapField],
    driver: ['Driver', textField],
    options: ['Options', textMapField],
    ipv6: ['EnableIPv6', booleanField],
    internal: ['Internal', booleanField],
    attachable: ['Attachable', booleanField],
    ingress: ['Ingress', booleanField],
    ipam: ['IPAM', ipam],
    configFrom: ['ConfigFrom', configFrom],
  },
  {
    refused: {
      ConfigOnly: 'networks that are only a configuration',
    },
  },
);

/** Decodes the body of POST /networks/create. */
export function networkRequest(body: unknown): NetworkSpec {
  const spec = decodeBody(request, body);
  if (fieldNames(['EnableIPv4'])(body as JsonObject)['EnableIPv4'] === false)
    throw invalid('IPv4 cannot be disabled in a Swarm scoped network');
  return spec;
}

/** A cluster network in GET /networks. */
export interface ClusterNetworkView {
  readonly Name: string;
  readonly Id: string;
  readonly Created: string;
  readonly Scope: 'swarm';
  readonly Driver: string;
  readonly EnableIPv4: boolean;
  readonly EnableIPv6: boolean;
  readonly IPAM: {
    readonly Driver: string;
    readonly Options: Readonly<Record<string, string>> | null;
    readonly Config: readonly object[] | null;
  };
  readonly Internal: boolean;
  readonly Attachable: boolean;
  readonly Ingress: boolean;
  readonly ConfigFrom: { readonly Network: string };
  readonly ConfigOnly: boolean;
  readonly Containers: Readonly<Record<string, unknown>> | null;
  readonly Options: Readonly<Record<string, string>> | null;
  readonly Labels: Readonly<Record<string, string>> | null;
}

export function networkView(network: Network): ClusterNetworkView {
  const { spec } = network;
  return {
    Name: spec.name,
    Id: network.id,
    Created: timestamp(network.createdAtMs),
    Scope: 'swarm',
    Driver: spec.driver ?? DRIVER_DEFAULT,
    EnableIPv4: true,
    EnableIPv6: spec.ipv6 ?? false,
    IPAM: {
      Driver: spec.ipam?.driver ?? 'default',
      Options: spec.ipam?.options ?? null,
      Config: (ipamConfigs.encode(configsOf(network)) as readonly object[] | undefined) ?? null,
    },
    Internal: spec.internal ?? false,
    Attachable: spec.attachable ?? false,
    Ingress: spec.ingress ?? false,
    ConfigFrom: { Network: spec.configFrom ?? '' },
    ConfigOnly: false,
    Containers: null,
    Options: optionsOf(network),
    Labels: spec.labels ?? {},
  };
}

/** Returns the client's address configuration, completed with the allocated subnets. */
function configsOf({ spec, ipam: allocated = [] }: Network): readonly IpamConfig[] | undefined {
  const requestedConfigs = spec.ipam?.configs ?? [];
  const isSameFamily = (a: IpamConfig, b: IpamConfig): boolean => isIpv4(a) === isIpv4(b);
  const chosen = allocated.filter((config) => isIpv4(config) || spec.ipv6);
  const added = chosen.filter((config) => !requestedConfigs.some((other) => isSameFamily(config, other)));
  const completed = requestedConfigs.map((config) => ({
    ...chosen.find((other) => isSameFamily(config, other)),
    ...config,
  }));
  return [...added.filter(isIpv4), ...completed, ...added.filter((config) => !isIpv4(config))];
}

/** Returns the client's driver options and the allocated VXLAN id. */
export function optionsOf({ spec, vni }: Network): Record<string, string> {
  return { ...(vni === undefined ? {} : { [VXLAN_IDS]: String(vni) }), ...spec.options };
}
