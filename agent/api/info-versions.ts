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
