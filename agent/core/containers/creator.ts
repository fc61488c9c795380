import { lstatSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { randomName } from '#proto/base/random-name.ts';
import type { Platform } from '#proto/image/platform.ts';
import { canRunOn, formatPlatform, parsePlatform, platformWarnings } from '#proto/image/platform.ts';
import { namedContainerId } from '#proto/types/hostnames.ts';
import type { CoreModules } from '../core-modules.ts';
import { storedCgroupParent } from '../defaults.ts';
import type { TaskExtras } from '../engine.ts';
import { ContainerIo } from '../execs/io.ts';
import { checkPropagation, isPluginMount, type PlannedMount } from '../files/mount-config.ts';
import { planMounts } from '../files/mount-points.ts';
import { missingSource, subjectOf } from '../files/mount-sources.ts';
import type { ImageForContainers } from '../files/rootfs.ts';
import { isEmptyFolder } from '../linux/files/folder.ts';
import { unlessMissing } from '../linux/files/handle.ts';
import { isLocalPath } from '../linux/files/local-paths.ts';
import { pathInRoot } from '../linux/files/root-path.ts';
import { hasAppArmor } from '../linux/security/apparmor.ts';
import { checkedContainerName, randomId } from '../names.ts';
import { checkEndpointOptions } from '../networks/endpoint-options.ts';
import { endpointOn } from '../networks/endpoints.ts';
import { resolveLinks } from '../networks/links.ts';
import { publishedPorts } from '../networks/ports.ts';
import { missingLimitWarnings } from '../oci/missing-limits.ts';
import { appArmorWarnings } from '../oci/security.ts';
import { checkConflicts, checkUserNamespace } from './conflicts.ts';
import { Container } from './container.ts';
import { emitContainer } from './container-events.ts';
import type { CreateRequest, EndpointConfig, Helper } from './container-types.ts';
import { userNamespaceOf, withJoinedIds } from './namespaces.ts';
import { refuseRuleLabels } from './reach.ts';
import {
  type ContainerRun,
  type ContainerSpec,
  type EndpointRecord,
  imagesOf,
  type MountPoint,
  NEW_RUN,
  timestamp,
} from './record.ts';
import { checkConfig, commandLine, completedHostConfig, mergedConfig, warningsOf } from './settings.ts';
import { checkSupported } from './unsupported.ts';

type Modules = Pick<
  CoreModules,
  | 'opts'
  | 'clock'
  | 'random'
  | 'machine'
  | 'state'
  | 'containers'
  | 'events'
  | 'images'
  | 'rootfs'
  | 'volumes'
  | 'volumeDrivers'
  | 'networks'
  | 'helpers'
  | 'userNamespace'
>;

/** Creates containers without starting them. */
export class Creator {
  readonly #modules: Modules;

  constructor(modules: Modules) {
    this.#modules = modules;
  }

  async create(
    name: string | undefined,
    request: CreateRequest,
    extras?: TaskExtras,
  ): Promise<{ id: string; warnings: string[] }> {
    const { containers, random, events, machine } = this.#modules;
    const isTaken = (word: string): boolean => containers.hasName(word);
    const chosen = request.helper ? `shoal-${request.helper.role}-${randomId(random).slice(0, 12)}` : name;
    const bare = chosen ? checkedContainerName(chosen) : randomName(random, isTaken);
    const id = extras && request.config.Hostname ? namedContainerId(randomId(random)) : randomId(random);
    containers.reserve(bare, id);
    try {
      const spec = await this.#spec(id, bare, request, extras);
      const { platform } = await this.#modules.images.resolve(request.config.Image ?? '');
      const container = await this.#make(spec, request);
      emitContainer(events, container, 'create');
      const warnings = [
        ...platformWarnings(platform, request.platform),
        ...appArmorWarnings(spec.hostConfig, hasAppArmor()),
        ...warningsOf(request.hostConfig, machine),
      ];
      return { id, warnings };
    } catch (error) {
      containers.releaseName(bare);
      throw error;
    }
  }

  /** Loads a stored container. */
  restore(spec: ContainerSpec, run: ContainerRun): Container {
    const { state, containers } = this.#modules;
    const container = new Container(
      { spec, run },
      {
        io: new ContainerIo({ stdinOnce: spec.config.StdinOnce ?? false }),
        storage: {
          write: (changed, next) => {
            if (changed) state.putContainer(changed, next);
            else state.putRun(spec.id, next);
          },
          committed: () => state.committed(),
          commitSync: () => state.commitSync(),
        },
      },
    );
    containers.add(container);
    return container;
  }

  async #spec(
    id: string,
    name: string,
    request: CreateRequest,
    extras: TaskExtras | undefined,
  ): Promise<ContainerSpec> {
    const { machine, clock, opts } = this.#modules;
    const { config: requestedConfig, hostConfig: requestedHostConfig, endpoints } = request;
    checkConfig(requestedConfig, requestedHostConfig, machine);
    checkSupported(request);
    checkConflicts(request);
    refuseRuleLabels(requestedConfig.Labels ?? {});
    if (userNamespaceOf(request, this.#modules)) checkUserNamespace(requestedHostConfig);
    const image = await this.#image(request);
    // A helper has no use for the image's volumes, labels and health check.
    const merged = mergedConfig(
      requestedConfig,
      request.helper ? { Env: image.config.Env ?? [] } : image.config,
    );
    const hostConfig = withJoinedIds(
      completedHostConfig(requestedHostConfig, machine, opts.defaults),
      this.#modules.containers,
    );
    const shared = /^(host|container:.*)$/.test(hostConfig.NetworkMode ?? '');
    const config = { ...merged, Hostname: merged.Hostname || (shared ? '' : id.slice(0, 12)) };
    publishedPorts(config, hostConfig);
    const limitWarnings = missingLimitWarnings(requestedHostConfig, machine);
    return {
      id,
      name,
      createdAt: timestamp(clock.wallMs()),
      imageId: image.id,
      ...(image.manifest && { imageManifest: image.manifest }),
      config,
      hostConfig,
      ...(limitWarnings.length > 0 && { limitWarnings }),
      ...commandLine(config),
      mounts: [],
      ...(requestedHostConfig.Links?.length
        ? { links: resolveLinks(hostConfig, this.#modules.containers) }
        : {}),
      endpoints: config.NetworkDisabled
        ? {}
        : this.#endpoints(hostConfig.NetworkMode ?? 'bridge', endpoints, extras),
      cgroupParent: storedCgroupParent(opts),
      ...(extras ? { extras } : {}),
      ...(request.helper && { helper: withoutFolders(request.helper) }),
    };
  }

  async #image({ config: { Image }, platform }: CreateRequest): Promise<ImageForContainers> {
    if (!Image) throw invalid('config cannot be empty in order to create a container');
    const image = await this.#modules.images.resolve(Image);
    checkPlatform(Image, image.platform, platform);
    return image;
  }

  /** Returns the container's endpoints on local networks: the one of its network mode and any additional ones. */
  #endpoints(
    mode: string,
    given: CreateRequest['endpoints'],
    extras: TaskExtras | undefined,
  ): ContainerSpec['endpoints'] {
    const ofCluster = new Set(extras?.attachments.map(({ networkName }) => networkName));
    const byName = new Map<string, EndpointRecord>();
    const add = (name: string, config: EndpointConfig | null): void => {
      if (ofCluster.has(name)) return;
      checkEndpointOptions(config ?? {});
      const [key, endpoint] = endpointOn(
        name === 'default' ? 'bridge' : name,
        config,
        this.#modules.networks,
        extras !== undefined,
      );
      byName.set(key, endpoint);
    };
    if (mode.startsWith('container:')) return {};
    const own = Object.keys(given).find((name) => name === mode || (mode === 'bridge' && name === 'default'));
    const isExclusive = mode === 'host' || mode === 'none';
    // As in Docker, the default mode adds no network if the request lists its own.
    if (own !== undefined || mode !== 'bridge' || Object.keys(given).length === 0)
      add(mode, own === undefined ? null : (given[own] ?? null));
    if (!isExclusive) for (const [name, config] of Object.entries(given)) if (name !== own) add(name, config);
    return Object.fromEntries(byName);
  }

  /** Creates the container on disk. A failure leaves nothing behind except new volumes, which Docker keeps too. */
  async #make(planned: ContainerSpec, request: CreateRequest): Promise<Container> {
    const { rootfs, state } = this.#modules;
    const mounts = await this.#mounts(planned, request);
    await this.#findBindSources(mounts);
    const spec = { ...planned, mounts: [...mounts.map(({ mount }) => mount), ...helperMountsOf(request)] };
    try {
      await rootfs.create(spec.id, imagesOf(spec));
      await this.#copyUp(spec, mounts);
      state.putContainer(spec, NEW_RUN);
      await state.committed();
    } catch (error) {
      state.deleteContainer(spec.id);
      await rootfs.remove(spec.id, imagesOf(spec));
      throw error;
    }
    return this.restore(spec, NEW_RUN);
  }

  async #mounts(
    { config, hostConfig, extras }: ContainerSpec,
    { writableSubmounts = false }: CreateRequest,
  ): Promise<PlannedMount[]> {
    const {
      containers,
      images,
      opts: { dataRoot },
    } = this.#modules;
    const ids = new Map<string, string>();
    for (const { Type, Source } of hostConfig.Mounts ?? [])
      if (Type === 'image' && Source) ids.set(Source, (await images.resolve(Source)).id);
    const planned = planMounts(config, hostConfig, {
      image: (reference) => ids.get(reference) ?? '',
      mountsOf: (name) => containers.find(name).spec.mounts,
      dataRoot,
      writableSubmounts,
    });
    // Tasks are not refused: the managers have accepted their service without knowing this node's data root.
    if (!extras) for (const one of planned) checkPropagation(one, dataRoot);
    const mounts: PlannedMount[] = [];
    for (const one of planned) mounts.push({ ...one, mount: await this.#withVolume(one) });
    return mounts;
  }

  /** Finds or creates the volume of a mount. Throws NOT_FOUND for a missing plugin, as Docker does. */
  async #withVolume({ mount, volume }: PlannedMount): Promise<MountPoint> {
    if (volume === undefined) return mount;
    const { name, driver, mountpoint } = await this.#modules.volumeDrivers.create(volume);
    return { ...mount, name, driver, source: mountpoint };
  }

  /** Checks that the sources of bind mounts exist. A missing source is created or refused, according to `ifMissing`. */
  async #findBindSources(planned: readonly PlannedMount[]): Promise<void> {
    for (const { mount, ifMissing } of planned) {
      if (ifMissing === undefined) continue;
      const args = { path: mount.source, create: ifMissing === 'create' };
      if ((await this.#modules.helpers.probe(subjectOf(mount), args)) === 'missing')
        throw missingSource(mount);
    }
  }

  /** Fills empty volumes, or their empty subpaths, with the image's files at their mount points. */
  async #copyUp(spec: ContainerSpec, planned: readonly PlannedMount[]): Promise<void> {
    const mounts = planned.filter(({ copyUp }) => copyUp).map(({ mount }) => mount);
    const { volumes, volumeDrivers } = this.#modules;
    try {
      // A volume of a plugin, or with options such as NFS, shows its content only while it is mounted.
      const mounted = await volumeDrivers.use(mounts, spec.id);
      for (const mount of mounted.filter(isPluginMount)) await this.#maybeFill(spec, mount);
      for (const { mount, copyUp } of planned)
        if (mount.name !== undefined && !isPluginMount(mount))
          await volumes.inTurn(mount.name, async () =>
            copyUp ? await this.#maybeFill(spec, mount) : undefined,
          );
    } finally {
      await volumeDrivers.release(mounts, spec.id);
    }
  }

  async #maybeFill(spec: ContainerSpec, mount: MountPoint): Promise<void> {
    const { rootfs, helpers, volumes, opts } = this.#modules;
    const { name = '', source, destination, subpath } = mount;
    if (subpath === undefined && isLocalPath(source) && !isEmptyFolder(source)) return;
    const views = join(opts.execRoot, 'v');
    mkdirSync(views, { recursive: true, mode: 0o700 });
    await rootfs.withImage(spec.imageId, join(views, spec.id), async (root) => {
      const from = pathInRoot(root, destination);
      if (!unlessMissing(() => lstatSync(from))?.isDirectory()) return;
      const copy = (): Promise<void> =>
        helpers.run(subjectOf(mount), 'fill', { from, volume: source, subpath });
      // For an empty image folder only owner and mode are copied, which needs no protection against a partial copy.
      // That protection empties the whole volume, so it is not for a subpath, nor for a plugin's volume, which other nodes use.
      const isProtected = !isEmptyFolder(from) && !isPluginMount(mount) && subpath === undefined;
      await (isProtected ? volumes.fill(name, copy) : copy());
    });
  }
}

function withoutFolders({ folders: _, ...helper }: NonNullable<CreateRequest['helper']>): Helper {
  return helper;
}

function helperMountsOf({ helper }: CreateRequest): MountPoint[] {
  return (helper?.folders ?? []).map(({ isWritable: rw, ...place }) => ({
    ...place,
    ...{ type: 'bind', mode: '', rw, propagation: 'rprivate', isMapped: true },
  }));
}

/** Throws NOT_FOUND; the client then pulls the image for the requested platform. docker-py does so only for these words of Docker 26. */
function checkPlatform(image: string, found: Platform | undefined, wanted: string | undefined): void {
  if (!wanted || !found) return;
  const platform = parsePlatform(wanted);
  if (canRunOn(found, platform)) return;
  throw new ShoalError(
    'NOT_FOUND',
    `image with reference ${image} was found but does not match the specified platform: wanted ${formatPlatform(platform)}, actual: ${formatPlatform(found)}`,
  );
}
