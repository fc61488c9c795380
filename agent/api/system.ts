import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import { API_MINOR_MAX, API_MINOR_MIN, ENGINE_VERSION, SHOAL_VERSION } from '#proto/types/version.ts';
import type { Engine } from '../core/open-engine.ts';
import { diskUsage } from './disk-usage.ts';
import type { ImageStoreInfo } from './images/image-facts.ts';
import { type InfoOpts, infoView } from './info.ts';

export interface SystemModules {
  readonly engine: Engine;
  /** The field `Swarm` of GET /info, and the header `Swarm` of a ping. */
  readonly swarm?: () => {
    readonly info: Promise<{ readonly Warnings?: readonly string[] }> | undefined;
    readonly header: string;
  };
  readonly images?: ImageStoreInfo;
  readonly opts?: InfoOpts;
}

/** Routes for information about the daemon and its machine. */
export function systemRoutes(modules: SystemModules): Route[] {
  return [
    route('GET /_ping', 'ping', () => ping(modules, 'OK')),
    route('HEAD /_ping', 'ping', () => ping(modules, '')),
    route('GET /version', 'ping', () => json(versionView(modules.engine))),
    route('GET /info', 'ping', (request) => info(modules, request)),
    route('GET /plugins', 'view', () => json([])),
    route('GET /system/df', 'view', async (request) => json(await diskUsage(modules, request))),
  ];
}

function ping({ swarm, opts }: SystemModules, body: string): Reply {
  return {
    kind: 'bytes',
    status: 200,
    contentType: 'text/plain; charset=utf-8',
    body: Buffer.from(body),
    headers: {
      'Builder-Version': opts?.prefersClassicBuilder ? '1' : '2',
      'Cache-Control': 'no-cache, no-store, must-revalidate',
      Pragma: 'no-cache',
      Swarm: swarm?.().header ?? 'inactive',
    },
  };
}

const ARCH: Readonly<Record<string, string>> = { x86_64: 'amd64', aarch64: 'arm64' };

function versionView({ modules: { machine } }: Engine): Record<string, unknown> {
  const api = { ApiVersion: `1.${API_MINOR_MAX}`, MinAPIVersion: `1.${API_MINOR_MIN}` };
  const build = { GitCommit: `shoal-${SHOAL_VERSION}`, GoVersion: `node-${process.version}`, BuildTime: '' };
  const Arch = ARCH[machine.architecture] ?? machine.architecture;
  const place = { Os: 'linux', Arch, KernelVersion: machine.kernel };
  return {
    Platform: { Name: `Shoal ${SHOAL_VERSION}` },
    Components: [
      {
        Name: 'Engine',
        Version: ENGINE_VERSION,
        Details: { ...api, ...build, ...place, Experimental: 'false' },
      },
    ],
    Version: ENGINE_VERSION,
    ...api,
    ...build,
    ...place,
  };
}

const INACTIVE = {
  NodeID: '',
  NodeAddr: '',
  LocalNodeState: 'inactive',
  ControlAvailable: false,
  Error: '',
  RemoteManagers: null,
};

async function info(
  { engine, swarm, images, opts = {} }: SystemModules,
  { version }: ApiRequest,
): Promise<Reply> {
  await engine.modules.volumeDrivers.plugins.scan();
  const Swarm = await swarm?.().info;
  // Docker's client shows only the warnings at the top level, so dockerd repeats those of the swarm there.
  const warnings = [...(opts.warnings ?? []), ...(Swarm?.Warnings ?? [])];
  const view = infoView(engine, { ...opts, warnings }, images?.count() ?? 0);
  return json(infoOfVersion({ ...view, Swarm: Swarm ?? INACTIVE }, version.minor));
}

/*
 * GET /info for clients of older API versions (moby's api/docs/CHANGELOG.md).
 */

/** Up to API 1.24 security options are plain names (no `name=`), and the response has the field `ExecutionDriver`. */
const OLD_SECURITY_MINOR_MAX = 24;
/** Up to API 1.43 runtimes have no `status`, and the response has no `CDISpecDirs`. */
const RUNTIME_PATHS_MINOR_MAX = 43;
/** Up to API 1.48 `RuncCommit` and similar fields include `Expected`, and the response has no `FirewallBackend`. */
const EXPECTED_COMMIT_MINOR_MAX = 48;
/** Up to API 1.49 the response has the fields `BridgeNfIptables` and `BridgeNfIp6tables`, and no `DiscoveredDevices`. */
const BRIDGE_FILTER_MINOR_MAX = 49;

type Info = Readonly<Record<string, unknown>>;
type Commit = { readonly ID: string };

/** Converts `info`, the body of GET /info in the newest API version, to the format of API 1.`minor`. */
export function infoOfVersion(info: Info, minor: number): Info {
  const { RegistryConfig, ...rest } = info;
  return {
    ...rest,
    RegistryConfig: minor <= EXPECTED_COMMIT_MINOR_MAX ? withArtifacts(RegistryConfig) : RegistryConfig,
    ...(minor <= BRIDGE_FILTER_MINOR_MAX && {
      BridgeNfIptables: false,
      BridgeNfIp6tables: false,
      DiscoveredDevices: undefined,
    }),
    ...(minor <= EXPECTED_COMMIT_MINOR_MAX && { ...expectedCommits(info), FirewallBackend: undefined }),
    ...(minor <= RUNTIME_PATHS_MINOR_MAX && { Runtimes: runtimePaths(info), CDISpecDirs: undefined }),
    ...(minor <= OLD_SECURITY_MINOR_MAX && {
      ExecutionDriver: '<not supported>',
      SecurityOptions: (info['SecurityOptions'] as readonly string[]).map(nameOfOption),
    }),
  };
}

function withArtifacts(registryConfig: unknown): object {
  return {
    AllowNondistributableArtifactsCIDRs: null,
    AllowNondistributableArtifactsHostnames: null,
    ...(registryConfig as object),
  };
}

function expectedCommits(info: Info): Info {
  const names = ['ContainerdCommit', 'RuncCommit', 'InitCommit'];
  return Object.fromEntries(names.map((name) => [name, withExpected(info[name] as Commit)]));
}

function withExpected({ ID }: Commit): Commit & { readonly Expected: string } {
  return { ID, Expected: ID };
}

function runtimePaths({ Runtimes }: Info): Info {
  const runtimes = Object.entries(Runtimes as Record<string, { readonly path: string }>);
  return Object.fromEntries(runtimes.map(([name, { path }]) => [name, { path }]));
}

/** Returns `seccomp` for `name=seccomp,profile=builtin`. */
function nameOfOption(option: string): string {
  return /^name=([^,]*)/.exec(option)?.[1] ?? option;
}
