import { createHash } from 'node:crypto';
import { withoutPrefixLength } from '#proto/base/ip.ts';
import { profileOf } from '../../core/containers/bundle.ts';
import type { Container } from '../../core/containers/container.ts';
import type { HostConfig } from '../../core/containers/container-types.ts';
import { type MountPoint, ZERO_TIME } from '../../core/containers/record.ts';
import { requestedMacAddress } from '../../core/networks/endpoints.ts';
import type { AttachmentInfo, PortBinding } from '../../core/networks/node-network.ts';
import { normalizedPath } from '../../core/oci/mounts.ts';
import type { Engine } from '../../core/open-engine.ts';
import { CONTAINER_FIELDS } from '../images/image-config.ts';

/*
 * Builds the response of GET /containers/{id}/json. Fields are null, absent or empty exactly as with Docker,
 * because clients depend on it.
 */

const HOST_CONFIG_DEFAULTS: HostConfig & Readonly<Record<string, unknown>> = {
  Binds: null,
  ContainerIDFile: '',
  PortBindings: {},
  AutoRemove: false,
  VolumeDriver: '',
  VolumesFrom: null,
  ConsoleSize: [0, 0],
  CapAdd: null,
  CapDrop: null,
  Dns: null,
  DnsOptions: null,
  DnsSearch: null,
  ExtraHosts: null,
  GroupAdd: null,
  Cgroup: '',
  Links: null,
  OomScoreAdj: 0,
  PidMode: '',
  Privileged: false,
  PublishAllPorts: false,
  ReadonlyRootfs: false,
  SecurityOpt: null,
  UTSMode: '',
  UsernsMode: '',
  Isolation: '',
  CpuShares: 0,
  Memory: 0,
  NanoCpus: 0,
  CgroupParent: '',
  BlkioWeight: 0,
  BlkioWeightDevice: null,
  BlkioDeviceReadBps: null,
  BlkioDeviceWriteBps: null,
  BlkioDeviceReadIOps: null,
  BlkioDeviceWriteIOps: null,
  CpuPeriod: 0,
  CpuQuota: 0,
  CpuRealtimePeriod: 0,
  CpuRealtimeRuntime: 0,
  CpusetCpus: '',
  CpusetMems: '',
  Devices: null,
  DeviceCgroupRules: null,
  DeviceRequests: null,
  MemoryReservation: 0,
  MemorySwap: 0,
  MemorySwappiness: null,
  OomKillDisable: false,
  PidsLimit: null,
  Ulimits: null,
  CpuCount: 0,
  CpuPercent: 0,
  IOMaximumIOps: 0,
  IOMaximumBandwidth: 0,
  MaskedPaths: null,
  ReadonlyPaths: null,
};

/** Since API 1.45, `Aliases` contains only the aliases given by the user. */
const ALIASES_AS_GIVEN_MINOR = 45;

const MANIFEST_SINCE_MINOR = 48;

/** Returns the body of GET /containers/{id}/json for API 1.`minor`, without sizes. */
export function inspectView(engine: Engine, container: Container, minor: number): Record<string, unknown> {
  const { spec, run } = container;
  const folder = engine.modules.runtime.bundle(spec.id);
  return {
    Id: spec.id,
    Created: spec.createdAt,
    Path: spec.path,
    Args: spec.args,
    State: container.state(),
    Image: spec.imageId,
    ResolvConfPath: `${folder}/resolv.conf`,
    HostnamePath: `${folder}/hostname`,
    HostsPath: `${folder}/hosts`,
    LogPath: engine.containers.logPath(container),
    Name: `/${spec.name}`,
    RestartCount: run.restartCount,
    Driver: 'overlay2',
    Platform: 'linux',
    MountLabel: '',
    ProcessLabel: '',
    AppArmorProfile: profileOf(spec.hostConfig, engine.modules.opts.defaults) ?? '',
    ExecIDs: container.execs.size > 0 ? [...container.execs] : null,
    HostConfig: {
      ...HOST_CONFIG_DEFAULTS,
      ...definedOf(spec.hostConfig),
      PortBindings: portBindingsView(spec.hostConfig),
      Links: linksView(engine, container),
    },
    GraphDriver: { Data: layersView(engine, container), Name: 'overlay2' },
    Mounts: mountsView(container),
    Config: configView(container),
    ...manifestView(container, minor),
    NetworkSettings: networkSettings(container, minor),
  };
}

/** Returns the field `ImageManifestDescriptor`, from which clients read a container's platform. */
export function manifestView({ spec }: Container, minor: number): Record<string, unknown> {
  return minor >= MANIFEST_SINCE_MINOR && spec.imageManifest
    ? { ImageManifestDescriptor: spec.imageManifest }
    : {};
}

/** Returns the requested port bindings, each with `HostIp` and `HostPort`, even if the client omitted one of them. */
export function portBindingsView({ PortBindings }: HostConfig): Record<string, unknown> {
  const bindings = Object.entries(PortBindings ?? {}).map(
    ([port, given]) => [port, given?.map((one) => ({ HostIp: '', HostPort: '', ...one })) ?? null] as const,
  );
  return Object.fromEntries(bindings);
}

/** Returns links as `/db:/web/alias`; omits those to removed containers. */
function linksView({ modules: { containers } }: Engine, { spec }: Container): string[] | null {
  const links = (spec.links ?? []).flatMap(({ containerId, alias }) => {
    const other = containers.get(containerId);
    return other ? [`/${other.name}:/${spec.name}/${alias}`] : [];
  });
  return links.length > 0 ? links : null;
}

function definedOf(config: HostConfig): Record<string, unknown> {
  return Object.fromEntries(
    Object.entries(config).filter(([, value]) => value !== undefined && value !== null),
  );
}

function layersView({ modules: { rootfs, runtime } }: Engine, { spec }: Container): Record<string, string> {
  return {
    ID: spec.id,
    LowerDir: rootfs.layers(spec.imageId).join(':'),
    MergedDir: `${runtime.bundle(spec.id)}/rootfs`,
    UpperDir: rootfs.upper(spec.id),
    WorkDir: rootfs.work(spec.id),
  };
}

function configView({ spec }: Container): Record<string, unknown> {
  const { config } = spec;
  const mac = requestedMacAddress(spec, Object.keys(spec.endpoints)[0] ?? '');
  return {
    ...CONTAINER_FIELDS,
    User: '',
    ...config,
    ...(mac === undefined ? {} : { MacAddress: mac }),
    Env: config.Env ?? [],
    Cmd: config.Cmd ?? null,
    Volumes: config.Volumes ?? null,
    WorkingDir: config.WorkingDir ?? '',
    Entrypoint: config.Entrypoint ?? null,
    OnBuild: config.OnBuild ?? null,
    Labels: config.Labels ?? {},
  };
}

/** Returns the mounts except those of `--tmpfs`, which Docker shows only in `HostConfig.Tmpfs`. */
export function mountsView({ spec }: Container): Record<string, unknown>[] {
  const asOption = new Set(Object.keys(spec.hostConfig.Tmpfs ?? {}).map(normalizedPath));
  return spec.mounts
    .filter(({ type, destination }) => type !== 'tmpfs' || !asOption.has(destination))
    .map(mountView);
}

function mountView(mount: MountPoint): Record<string, unknown> {
  return {
    Type: mount.type,
    ...(mount.name === undefined ? {} : { Name: mount.name }),
    Source: mount.source,
    Destination: mount.destination,
    ...(mount.driver === undefined ? {} : { Driver: mount.driver }),
    Mode: mount.mode,
    RW: mount.rw,
    Propagation: mount.propagation,
  };
}

function networkSettings(container: Container, minor: number): Record<string, unknown> {
  const { sandbox } = container.run;
  const hasOwnAliases = minor < ALIASES_AS_GIVEN_MINOR && container.run.startedAt !== ZERO_TIME;
  const networks = hasOwnAliases ? withOwnAliases(container) : networksView(container);
  return {
    SandboxID: sandbox ? derivedId(container.id, 'sandbox') : '',
    SandboxKey: sandbox?.netnsPath ?? '',
    Ports: container.hasProcess ? portsView(container) : {},
    ...defaultBridgeFields(networks['bridge']),
    Networks: networks,
  };
}

/** Returns the deprecated fields of `NetworkSettings`, which repeat the endpoint on the default bridge. */
function defaultBridgeFields(main: NetworkOfContainer | undefined): Record<string, unknown> {
  return {
    Bridge: '',
    HairpinMode: false,
    LinkLocalIPv6Address: '',
    LinkLocalIPv6PrefixLen: 0,
    SecondaryIPAddresses: null,
    SecondaryIPv6Addresses: null,
    EndpointID: main?.EndpointID ?? '',
    Gateway: main?.Gateway ?? '',
    GlobalIPv6Address: main?.GlobalIPv6Address ?? '',
    GlobalIPv6PrefixLen: main?.GlobalIPv6PrefixLen ?? 0,
    IPAddress: main?.IPAddress ?? '',
    IPPrefixLen: main?.IPPrefixLen ?? 0,
    IPv6Gateway: main?.IPv6Gateway ?? '',
    MacAddress: main?.MacAddress ?? '',
  };
}

/**
 * Adds the short id and the hostname to the aliases, for a container that has run. docker-compose 1.x sets links and aliases
 * only if it does not find the short id there.
 */
function withOwnAliases(container: Container): Record<string, NetworkOfContainer> {
  const { id, config } = container.spec;
  const own = [id.slice(0, 12), config.Hostname ?? ''].filter(Boolean);
  return Object.fromEntries(
    Object.entries(networksView(container)).map(([name, network]) => [
      name,
      isUserDefined(name)
        ? { ...network, Aliases: [...new Set([...(network.Aliases ?? []), ...own])] }
        : network,
    ]),
  );
}

/** Maps ports such as `80/tcp` to their host addresses; null for a port that is only exposed. */
function portsView({ spec, run }: Container): Record<string, { HostIp: string; HostPort: string }[] | null> {
  const ports: Record<string, { HostIp: string; HostPort: string }[] | null> = {};
  for (const key of Object.keys(spec.config.ExposedPorts ?? {})) ports[key] = null;
  for (const { protocol, containerPort, hostIp, hostPort } of run.sandbox?.ports ?? []) {
    const key = `${containerPort}/${protocol}`;
    ports[key] = [
      ...(ports[key] ?? []),
      { HostIp: hostIp || '0.0.0.0', HostPort: hostPort === 0 ? '' : String(hostPort) },
    ];
  }
  return ports;
}

interface NetworkOfContainer {
  readonly IPAMConfig: object | null;
  readonly Links: readonly string[] | null;
  readonly Aliases: readonly string[] | null;
  readonly MacAddress: string;
  readonly DriverOpts: object | null;
  readonly GwPriority: number;
  readonly NetworkID: string;
  readonly EndpointID: string;
  readonly Gateway: string;
  readonly IPAddress: string;
  readonly IPPrefixLen: number;
  readonly IPv6Gateway: string;
  readonly GlobalIPv6Address: string;
  readonly GlobalIPv6PrefixLen: number;
  readonly DNSNames: readonly string[] | null;
}

/** Returns a container's local and cluster networks, by name. */
export function networksView(container: Container): Record<string, NetworkOfContainer> {
  const { spec, run } = container;
  const attached = new Map((run.sandbox?.attachments ?? []).map((info) => [info.networkId, info]));
  const local = Object.entries(spec.endpoints).map(([name, { networkId, config, ofCluster }]) => {
    const given = {
      IPAMConfig: config?.IPAMConfig ?? (ofCluster ? allocatedAddress(attached.get(networkId)) : null),
      Links: config?.Links ?? null,
      Aliases: config?.Aliases ?? null,
      DriverOpts: config?.DriverOpts ?? null,
      GwPriority: config?.GwPriority ?? 0,
    };
    return [name, networkView(container, networkId, attached.get(networkId), name, given)] as const;
  });
  const cluster = (spec.extras?.attachments ?? []).map(
    ({ networkId, networkName, address, aliases, driverOpts }) => {
      const given = {
        IPAMConfig: { IPv4Address: address },
        Links: null,
        Aliases: aliases,
        DriverOpts: driverOpts ?? null,
        GwPriority: 0,
      };
      return [
        networkName,
        networkView(container, networkId, attached.get(networkId), networkName, given),
      ] as const;
    },
  );
  return Object.fromEntries([...local, ...cluster]);
}

/** As in Docker, an address that the managers allocated appears in `IPAMConfig`, as if the user had requested it. */
function allocatedAddress(info: AttachmentInfo | undefined): { IPv4Address: string } | null {
  return info ? { IPv4Address: withoutPrefixLength(info.address) } : null;
}

function networkView(
  container: Container,
  networkId: string,
  info: AttachmentInfo | undefined,
  name: string,
  given: Pick<NetworkOfContainer, 'IPAMConfig' | 'Links' | 'Aliases' | 'DriverOpts' | 'GwPriority'>,
): NetworkOfContainer {
  const [address = '', prefix = '0'] = (info?.address ?? '').split('/');
  const [address6 = '', prefix6 = '0'] = (info?.ipv6?.address ?? '').split('/');
  return {
    ...given,
    MacAddress: info?.mac ?? requestedMacAddress(container.spec, name) ?? '',
    NetworkID: networkId,
    EndpointID: container.hasProcess ? derivedId(container.id, networkId) : '',
    Gateway: info?.gateway ?? '',
    IPAddress: address,
    IPPrefixLen: Number(prefix),
    IPv6Gateway: info?.ipv6?.gateway ?? '',
    GlobalIPv6Address: address6,
    GlobalIPv6PrefixLen: Number(prefix6),
    DNSNames: isUserDefined(name) ? dnsNames(container, given.Aliases ?? []) : null,
  };
}

function isUserDefined(network: string): boolean {
  return !['bridge', 'host', 'none'].includes(network);
}

function dnsNames({ spec }: Container, aliases: readonly string[]): string[] {
  return [...new Set([spec.name, ...aliases, spec.id.slice(0, 12), spec.config.Hostname ?? ''])].filter(
    Boolean,
  );
}

/**
 * Returns an id derived from `parts`. Shoal stores no ids for endpoints and sandboxes, and clients only compare
 * them.
 */
export function derivedId(...parts: readonly string[]): string {
  return createHash('sha256').update(parts.join('/')).digest('hex');
}

/** Returns the ports in the format of GET /containers/json. */
export function portList(container: Container): Record<string, unknown>[] {
  const published = container.run.sandbox?.ports ?? [];
  const isPublished = (key: string): boolean =>
    published.some(({ protocol, containerPort }) => key === `${containerPort}/${protocol}`);
  const exposed = Object.keys(container.spec.config.ExposedPorts ?? {}).filter((key) => !isPublished(key));
  return [
    ...published.map(publishedPort),
    ...(container.hasProcess ? exposed : []).map((key) => {
      const [port, protocol = 'tcp'] = key.split('/');
      return { PrivatePort: Number(port), Type: protocol };
    }),
  ];
}

function publishedPort({ hostIp, hostPort, containerPort, protocol }: PortBinding): Record<string, unknown> {
  return {
    IP: hostIp || '0.0.0.0',
    PrivatePort: containerPort,
    ...(hostPort !== 0 && { PublicPort: hostPort }),
    Type: protocol,
  };
}
