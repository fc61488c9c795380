import { join } from 'node:path';
import type { InfoOpts } from '#agent/api/info.ts';
import type { EngineOpts } from '#agent/core/defaults.ts';
import { type AttachableNetworks, type ContentPeers, NO_ATTACHABLE_NETWORKS } from '#agent/core/engine.ts';
import { imagesForContainers } from '#agent/core/files/image-source.ts';
import type { BlobSurveyor } from '#agent/core/image/cluster/registry-proofs.ts';
import { ImageStore } from '#agent/core/image/image-store.ts';
import { Images } from '#agent/core/image/images.ts';
import { droppedImages, maybeRepairIndex } from '#agent/core/image/repair-index.ts';
import type { NodeNetwork } from '#agent/core/networks/node-network.ts';
import { type Engine, openEngine } from '#agent/core/open-engine.ts';
import { Registries } from '#agent/core/registry/registries.ts';
import { caLocations } from '#agent/core/registry/trust-store.ts';
import { type IngressPlace, ingressPlace } from '#agent/ingress/remove.ts';
import { openNodeNetwork } from '#agent/net/open.ts';
import type { Clock } from '#proto/base/clock.ts';
import { Conditions } from '#proto/base/conditions.ts';
import type { Log } from '#proto/base/log.ts';
import type { Random } from '#proto/base/random.ts';
import type { DaemonOpts } from './config/flags.ts';
import { hostWarnings } from './config/hosts.ts';
import type { RemappedOpts } from './config/userns-remap.ts';
import { instanceOf } from './data-root/instance.ts';
import { checkLayout } from './data-root/layout.ts';
import { missingFolders, missingImages } from './data-root/missing-folders.ts';
import { Reserve } from './data-root/reserve.ts';
import { DamageNotes, DataRootWatch } from './data-root/watch.ts';
import type { KeeperPlace } from './lease-keeper/config.ts';
import { watchMemoryPressure } from './memory-pressure.ts';
import { runtimeProgram } from './program-versions.ts';
import { serviceSocketStore } from './service-manager.ts';
import { PeersSwitch } from './swarm/peers-switch.ts';

/** The container core of this machine. */
export interface Machine extends AsyncDisposable {
  readonly engine: Engine;
  readonly images: Images;
  readonly registries: Registries;
  readonly network: NodeNetwork;
  readonly ingress: IngressPlace;
  readonly leaseKeeper: KeeperPlace;
  readonly conditions: Conditions;
  readonly reserve: Reserve;
  readonly dataRoot: Pick<DataRootWatch, 'checkDisk'>;
  /** Start options that `docker info` shows. */
  readonly info: InfoOpts;
}

export interface MachineModules {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  /** Source of images on other nodes; empty while this node is in no swarm. */
  readonly peers: ContentPeers & BlobSurveyor;
  /** The cluster's networks for containers outside services. */
  readonly attachable: AttachableNetworks;
  /** Source address of VXLAN packets; undefined while this node is in no swarm. */
  readonly dataPathAddr: () => string | undefined;
}

/** Folders with `HOST[:PORT]/*.crt`, and `*.cert` and `*.key` for client certificates. */
const CERTIFICATE_FOLDERS = ['/etc/docker/certs.d', '/etc/shoal/certs.d'];

/** Returns the addresses of the machine on its container bridges: other nodes can't reach it there. */
export function bridgeAddresses({ engine }: Pick<Machine, 'engine'>): ReadonlySet<string> {
  return new Set(engine.modules.networks.list().flatMap(({ gateway }) => gateway ?? []));
}

/** Opens the container core and adopts containers that an earlier daemon left running. */
export async function openContainerCore(
  opts: RemappedOpts & Pick<EngineOpts, 'isShuttingDown'>,
  modules: MachineModules,
): Promise<Machine> {
  await using stack = new AsyncDisposableStack();
  const { clock, random, log } = modules;
  const instance = instanceOf(opts.dataRoot);
  const [reserve, damage] = [new Reserve(opts.dataRoot), new DamageNotes(opts.dataRoot, { log })];
  checkLayout(opts.dataRoot);
  reserve.freeDiskSpace('start');
  for (const note of missingImages(opts.dataRoot)) damage.add(note);
  const conditions = new Conditions({ log });
  const network = stack.use(
    await openNodeNetwork(
      {
        instance,
        execRoot: opts.execRoot,
        allowedPorts: opts.allowedPorts,
        slotsFile: join(opts.dataRoot, 'mesh-slots.json'),
      },
      { ...modules, ...{ conditions }, log: log.child('network'), socketStore: serviceSocketStore(log) },
    ),
  );
  let core: Engine['modules'] | undefined;
  const imageStore = stack.use(
    await openImageStore(join(opts.dataRoot, 'image'), { clock, log, damage }, () => core),
  );
  const registries = stack.use(openRegistries(opts, clock));
  const images = new Images({
    ...{ store: imageStore, registries, peers: modules.peers },
    get transfers() {
      return opts.transfers;
    },
  });
  const engine = stack.use(
    await openEngine(engineOptsOf(opts), {
      ...{ clock, random, log: log.child('engine'), attachable: modules.attachable },
      ...{
        images: imagesForContainers(imageStore),
        net: network,
        freeDiskSpace: () => reserve.freeDiskSpace('state'),
      },
    }),
  );
  core = engine.modules;
  await imageStore.collect();
  for (const note of missingFolders(opts.dataRoot, core)) damage.add(note);
  const dataRoot = stack.use(new DataRootWatch(opts.dataRoot, { clock, conditions, reserve, damage }));
  stack.use(watchMemoryPressure(core, conditions));
  const [running, ingress] = [stack.move(), ingressPlace(opts.execRoot, instance)];
  return {
    ...{ engine, images, registries, network, ingress, conditions, reserve, dataRoot },
    leaseKeeper: { instance, execRoot: opts.execRoot, dataRoot: opts.dataRoot },
    get info() {
      const warnings = hostWarnings(opts);
      return { ...opts, debug: opts.logLevel === 'debug', warnings, conditions: conditions.list() };
    },
    [Symbol.asyncDispose]: () => running.disposeAsync(),
  };
}

function engineOptsOf(opts: RemappedOpts & Pick<EngineOpts, 'isShuttingDown'>): EngineOpts {
  return {
    dataRoot: opts.dataRoot,
    execRoot: opts.execRoot,
    instance: instanceOf(opts.dataRoot) || 'default',
    defaults: opts,
    pluginFolders: opts.pluginFolders,
    cdiFolders: opts.cdiFolders,
    keptLogs: opts.keptLogs,
    ...(opts.idMaps && { idMaps: opts.idMaps }),
    isShuttingDown: opts.isShuttingDown ?? false,
    crun: runtimeProgram('crun') ?? '/usr/bin/crun',
    conmon: runtimeProgram('conmon') ?? 'conmon',
  };
}

/** Opens the container core of a stopped daemon, to stop or remove its containers. Starts none. */
export function openStoppedMachine(
  opts: RemappedOpts,
  modules: Pick<MachineModules, 'clock' | 'random' | 'log'>,
): Promise<Machine> {
  const alone = {
    peers: new PeersSwitch(),
    attachable: NO_ATTACHABLE_NETWORKS,
    dataPathAddr: () => undefined,
  };
  return openContainerCore({ ...opts, isShuttingDown: true }, { ...modules, ...alone });
}

async function openImageStore(
  root: string,
  { clock, log, damage }: Pick<MachineModules, 'clock' | 'log'> & { readonly damage: DamageNotes },
  core: () => Engine['modules'] | undefined,
): Promise<ImageStore> {
  const lost = await maybeRepairIndex(root);
  if (lost !== undefined) damage.add(lost);
  const store = await ImageStore.open(
    { root },
    {
      clock,
      log: log.child('images'),
      onEvent: ({ action, id, attributes }) => core()?.events.emit('image', action, id, attributes),
      isRunning: (id) => core()?.containers.get(id)?.isRunning ?? true,
      imageNameOf: (id) => core()?.containers.get(id)?.spec.config.Image,
    },
  );
  for (const note of await droppedImages(store)) damage.add(note);
  return store;
}

function openRegistries(opts: DaemonOpts, clock: Clock): Registries {
  return new Registries(
    {
      // Getters, because both settings may change while the daemon runs.
      get mirrors() {
        return opts.registryMirrors;
      },
      get insecure() {
        return opts.insecureRegistries;
      },
      proxies: opts.proxies,
      authorities: caLocations(process.env),
      certificateFolders: CERTIFICATE_FOLDERS,
    },
    { clock },
  );
}
