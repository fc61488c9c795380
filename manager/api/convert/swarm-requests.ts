import {
  booleanField,
  countField,
  decodeBody,
  objectField,
  textField,
  textListField,
  word,
} from '#proto/api/specs/fields.ts';
import { invalid } from '#proto/base/errors.ts';
import { parseSubnet } from '#proto/base/ip.ts';
import { boolQuery } from '#proto/http/types.ts';
import type { NodeAvailability } from '#proto/types/states.ts';
import { SWARM_DEFAULTS } from '../../control/cluster-defaults.ts';
import type { SuppliedRoot } from '../../control/root.ts';
import type { Source } from '../../leader/force-new-cluster.ts';
import {
  type SwarmSpecRequest,
  suppliedRootOf,
  swarmSpec,
  ungroupedSpec,
  type WireSpec,
} from './swarm-spec.ts';

const availability = word<NodeAvailability>(
  ['active', 'pause', 'drain'],
  (given) => `invalid Availability: "${given}"`,
);

/** Addresses of a node that creates or joins a swarm, as the user wrote them. */
export interface Addresses {
  /** Address for connections from other nodes: address:port or an interface. */
  readonly listenAddr: string;
  /** Address at which other nodes reach this one: address, address:port or interface. Detected if absent. */
  readonly advertiseAddr?: string;
  readonly dataPathAddr?: string;
}

export interface InitRequest extends Addresses {
  readonly forceNewCluster: boolean;
  readonly availability: NodeAvailability;
  readonly addressPools: readonly string[];
  readonly subnetBits: number;
  readonly dataPathPort: number;
  /** Pool of the mesh addresses; chosen by the node if absent. */
  readonly meshPool?: string;
  readonly spec: SwarmSpecRequest;
  /** The root certificate and its key (PEM); generated if absent. */
  readonly root?: Required<SuppliedRoot>;
  /** Only with `forceNewCluster`: the settings to change in the existing cluster. No defaults are filled in. */
  readonly named?: NamedSettings;
}

/** Settings that the user gave explicitly. All other settings keep their values. */
export interface NamedSettings
  extends Partial<
    Pick<InitRequest, 'availability' | 'addressPools' | 'subnetBits' | 'dataPathPort' | 'meshPool' | 'root'>
  > {
  readonly spec: SwarmSpecRequest;
}

export interface JoinRequest extends Addresses {
  /** Managers to contact, as host:port. */
  readonly remoteAddrs: readonly string[];
  readonly joinToken: string;
  readonly availability: NodeAvailability;
}

interface RestoreRequest extends Addresses {
  readonly availability: NodeAvailability;
}

/** A restore, with what the caller knows of its backup. */
export interface SourcedRestore extends RestoreRequest {
  readonly source: Partial<Source>;
}

/** Decodes the query of POST /shoal/restore. Names are those of the body of POST /swarm/init. */
export function restoreRequest(query: URLSearchParams): SourcedRestore {
  const source = { isTrial: boolQuery(query, 'Trial', true) };
  return { ...withNodeDefaults(decodeBody(wireRestore, Object.fromEntries(query))), source };
}

interface WireInit extends Partial<RestoreRequest> {
  readonly dataPathPort?: number;
  readonly addressPools?: readonly string[];
  readonly subnetBits?: number;
  readonly meshPool?: string;
  readonly forceNewCluster?: boolean;
  readonly spec?: WireSpec;
  readonly autoLockManagers?: boolean;
}

/** The fields of every request that makes this node a member. */
const NODE_FIELDS = {
  listenAddr: ['ListenAddr', textField],
  advertiseAddr: ['AdvertiseAddr', textField],
  dataPathAddr: ['DataPathAddr', textField],
  availability: ['Availability', availability],
} as const;

const wireRestore = objectField<Partial<RestoreRequest>>(NODE_FIELDS);

const wireInit = objectField<WireInit>({
  ...NODE_FIELDS,
  dataPathPort: ['DataPathPort', countField],
  addressPools: ['DefaultAddrPool', textListField],
  subnetBits: ['SubnetSize', countField],
  meshPool: ['MeshAddrPool', textField],
  forceNewCluster: ['ForceNewCluster', booleanField],
  spec: ['Spec', swarmSpec],
  autoLockManagers: ['AutoLockManagers', booleanField],
});

/** Decodes the body of POST /swarm/init. */
export function initRequest(body: unknown): InitRequest {
  const wire = decodeBody(wireInit, body);
  const spec = {
    ...ungroupedSpec(wire.spec ?? {}),
    ...(wire.autoLockManagers && { autoLockManagers: true }),
  };
  return {
    ...withNodeDefaults(wire),
    forceNewCluster: wire.forceNewCluster ?? false,
    addressPools: checkedPools(wire.addressPools ?? SWARM_DEFAULTS.addressPools),
    subnetBits: checkedSubnetBits(wire.subnetBits ?? SWARM_DEFAULTS.subnetBits),
    dataPathPort: checkedDataPathPort(wire.dataPathPort ?? SWARM_DEFAULTS.dataPathPort),
    ...(wire.meshPool !== undefined && { meshPool: wire.meshPool }),
    spec,
    ...initialRoot(wire),
    ...(wire.forceNewCluster && { named: namedSettings(wire, spec) }),
  };
}

/** The first manager needs the key to sign its own certificate. */
function initialRoot({ spec = {} }: WireInit): Pick<InitRequest, 'root'> {
  const { certificate, key } = suppliedRootOf(spec);
  if (certificate !== undefined && key !== undefined) return { root: { certificate, key } };
  if (certificate === undefined && key === undefined) return {};
  throw invalid(
    'swarm init takes SigningCACert and SigningCAKey only together: for an external CA, leave them out, then run "docker swarm ca --rotate --ca-cert FILE --external-ca …"',
  );
}

/** Ignores the default subnet size and `AutoLockManagers: false`: Docker's client sends them even without an option. */
function namedSettings(
  wire: WireInit,
  { autoLockManagers, labels = {}, ...spec }: SwarmSpecRequest,
): NamedSettings {
  const { availability, addressPools, subnetBits = SWARM_DEFAULTS.subnetBits, dataPathPort, meshPool } = wire;
  return {
    ...(availability && { availability }),
    ...(addressPools && { addressPools }),
    ...(subnetBits !== SWARM_DEFAULTS.subnetBits && { subnetBits }),
    ...(dataPathPort !== undefined && { dataPathPort }),
    ...(meshPool !== undefined && { meshPool }),
    ...initialRoot(wire),
    spec: {
      ...spec,
      ...(autoLockManagers && { autoLockManagers }),
      ...(Object.keys(labels).length > 0 && { labels }),
    },
  };
}

const wireJoin = objectField<Partial<JoinRequest>>({
  ...NODE_FIELDS,
  remoteAddrs: ['RemoteAddrs', textListField],
  joinToken: ['JoinToken', textField],
});

/** Decodes the body of POST /swarm/join. */
export function joinRequest(body: unknown): JoinRequest {
  const wire = decodeBody(wireJoin, body);
  const { remoteAddrs = [], joinToken = '' } = wire;
  if (remoteAddrs.length === 0) throw invalid('at least 1 RemoteAddr is required to join');
  return { ...withNodeDefaults(wire), remoteAddrs, joinToken };
}

function withNodeDefaults(wire: Partial<RestoreRequest>): RestoreRequest {
  const { listenAddr, advertiseAddr, dataPathAddr, availability = 'active' } = wire;
  return {
    availability,
    listenAddr: listenAddr ?? SWARM_DEFAULTS.listenAddr,
    ...(advertiseAddr !== undefined && { advertiseAddr }),
    ...(dataPathAddr !== undefined && { dataPathAddr }),
  };
}

const DATA_PATH_PORT_MIN = 1024;
const DATA_PATH_PORT_MAX = 49_151;

function checkedDataPathPort(port: number): number {
  if (port >= DATA_PATH_PORT_MIN && port <= DATA_PATH_PORT_MAX) return port;
  throw invalid(`data path port must be in the range of ${DATA_PATH_PORT_MIN} to ${DATA_PATH_PORT_MAX}`);
}

const SUBNET_BITS_MAX = 29;

function checkedSubnetBits(bits: number): number {
  if (bits <= SUBNET_BITS_MAX) return bits;
  throw invalid(`subnet size should be less than or equal to ${SUBNET_BITS_MAX}`);
}

function checkedPools(pools: readonly string[]): readonly string[] {
  const broken = pools.find((pool) => parseSubnet(pool) === undefined);
  if (broken === undefined) return pools;
  throw invalid(`Invalid default address pool ${broken}: expected an IPv4 subnet`);
}
