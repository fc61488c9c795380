import type { EndpointConfig, HostConfig } from '#agent/core/containers/container-types.ts';
import type { ImageJson } from '#proto/api/docker.ts';
import type { ApiContainer } from './docker-objects.ts';

const SHORT_ID_CHARS = 12;

/** Returns the name without the slash that the API puts before it. */
export function nameOf({ Name }: ApiContainer): string {
  return Name.replace(/^\//, '');
}

/** Returns the body of POST /containers/create for a container with the same settings. Pure. */
export function containerRequest(
  container: ApiContainer,
  others: readonly ApiContainer[],
  images: readonly ImageJson[],
): object {
  const { Id, Config, NetworkSettings } = container;
  const shortId = Id.slice(0, SHORT_ID_CHARS);
  const tags = images.find((image) => image.Id === container.Image)?.RepoTags ?? [];
  const isTagged = [Config.Image, `${Config.Image}:latest`].some((tag) => tags.includes(tag));
  const endpoints = Object.entries(NetworkSettings.Networks ?? {}).map(
    ([network, endpoint]) => [network, endpointOf(endpoint, shortId)] as const,
  );
  return {
    ...Config,
    // Docker derives this hostname from the container's id.
    Hostname: Config.Hostname === shortId ? '' : Config.Hostname,
    // A tag may name a newer image by now.
    Image: isTagged ? Config.Image : (tags[0] ?? container.Image),
    HostConfig: hostConfigOf(container, others),
    NetworkingConfig: { EndpointsConfig: Object.fromEntries(endpoints) },
  };
}

/** Returns a container's HostConfig for Shoal: other containers are referred to by name instead of id, and all volumes are listed. */
function hostConfigOf(container: ApiContainer, others: readonly ApiContainer[]): HostConfig {
  const { HostConfig: config } = container;
  const mounts = config.Mounts?.filter((mount) => !isUnnamed(mount));
  const byName = (mode = ''): string => {
    const id = /^container:(.+)$/.exec(mode)?.[1];
    const other = id === undefined ? undefined : others.find((each) => each.Id === id || nameOf(each) === id);
    return other === undefined ? mode : `container:${nameOf(other)}`;
  };
  return {
    ...config,
    Binds: [...(config.Binds ?? []), ...missingBinds(container)],
    ...(mounts && { Mounts: mounts }),
    VolumesFrom: null,
    Links: config.Links?.map((link) => link.replace(/^\/([^:]+):.*\/([^/]+)$/, '$1:$2')) ?? null,
    NetworkMode: byName(config.NetworkMode),
    PidMode: byName(config.PidMode),
    IpcMode: byName(config.IpcMode),
  };
}

/** Whether the mount is an anonymous volume. `missingBinds` mounts it by the name that Docker generated. */
function isUnnamed({ Type, Source }: NonNullable<HostConfig['Mounts']>[number]): boolean {
  return Type === 'volume' && !Source;
}

/** Returns binds for the mounts that HostConfig does not name: anonymous volumes, and mounts from `--volumes-from`. */
function missingBinds({
  HostConfig: { Binds, Mounts = [], Tmpfs = {} },
  Mounts: actual,
}: ApiContainer): string[] {
  const named = new Set([
    ...(Binds ?? []).map((bind) => bind.split(':')[1]),
    ...Mounts.filter((mount) => !isUnnamed(mount)).map(({ Target }) => Target),
    ...Object.keys(Tmpfs),
  ]);
  return actual
    .filter(({ Type, Destination }) => (Type === 'volume' || Type === 'bind') && !named.has(Destination))
    .map(({ Type, Name, Source, Destination, RW }) =>
      [Type === 'volume' ? Name : Source, Destination, ...(RW ? [] : ['ro'])].join(':'),
    );
}

/** Returns the endpoint settings that the user gave, without the addresses that Docker assigned. */
function endpointOf(
  { IPAMConfig, Aliases, DriverOpts, GwPriority }: EndpointConfig,
  shortId: string,
): EndpointConfig {
  return {
    IPAMConfig: IPAMConfig ?? null,
    Aliases: Aliases?.filter((alias) => alias !== shortId) ?? null,
    DriverOpts: DriverOpts ?? null,
    ...(GwPriority ? { GwPriority } : {}),
  };
}

/** Sorts containers so that each follows those whose namespaces or links it uses. */
export function inOrder(containers: readonly ApiContainer[]): ApiContainer[] {
  const sorted = new Set<ApiContainer>();
  const visiting = new Set<ApiContainer>();
  const add = (container: ApiContainer): void => {
    if (visiting.has(container)) return;
    visiting.add(container);
    const { NetworkMode, PidMode, IpcMode, Links } = container.HostConfig;
    const needs = [
      ...[NetworkMode, PidMode, IpcMode].map((mode) => /^container:(.+)$/.exec(mode ?? '')?.[1]),
      ...(Links ?? []).map((link) => link.split(':')[0]?.replace(/^\//, '')),
    ];
    for (const other of containers) if (needs.includes(other.Id) || needs.includes(nameOf(other))) add(other);
    sorted.add(container);
  };
  for (const container of containers) add(container);
  return [...sorted];
}
