import { invalid } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, json, type Reply } from '#proto/http/types.ts';
import { API_MINOR_MAX, API_MINOR_MIN, ENGINE_VERSION, SHOAL_VERSION } from '#proto/types/version.ts';
import type { Engine } from '../core/open-engine.ts';
import { listView } from './containers/container-list.ts';
import type { ImageStoreInfo } from './images/image-facts.ts';
import { type InfoOpts, infoView } from './info.ts';
import { infoOfVersion } from './info-versions.ts';
import { volumeView } from './volumes.ts';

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
    route('GET /system/df', 'view', (request) => df(modules, request)),
  ];
}

function ping({ swarm }: SystemModules, body: string): Reply {
  return {
    kind: 'bytes',
    status: 200,
    contentType: 'text/plain; charset=utf-8',
    body: Buffer.from(body),
    headers: {
      'Builder-Version': '2',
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

const DF_TYPES = ['container', 'image', 'volume', 'build-cache'];

async function df({ engine, images }: SystemModules, { query, version }: ApiRequest): Promise<Reply> {
  const types = query.getAll('type');
  const unknown = types.find((type) => !DF_TYPES.includes(type));
  if (unknown !== undefined) throw invalid(`unknown object type: ${unknown}`);
  const wants = (type: string): boolean => types.length === 0 || types.includes(type);
  const usage = wants('image') ? images?.usage(version) : undefined;
  return json({
    LayersSize: usage?.LayersSize ?? 0,
    Images: usage?.Images ?? [],
    Containers: wants('container') ? await containerUsage(engine) : [],
    Volumes: wants('volume') ? await volumeUsage(engine) : [],
    BuildCache: (wants('build-cache') ? await images?.buildCache() : undefined) ?? [],
  });
}

function containerUsage({ containers, modules }: Engine): Promise<Record<string, unknown>[]> {
  const nowMs = modules.clock.wallMs();
  return Promise.all(
    containers.all().map(async (container) => {
      const { id, imageId } = container.spec;
      return {
        ...listView(container, nowMs),
        SizeRw: await modules.rootfs.changedBytes(id),
        SizeRootFs: await modules.rootfs.totalBytes(id, imageId),
      };
    }),
  );
}

function volumeUsage(engine: Engine): Promise<Record<string, unknown>[]> {
  const { volumes, volumeDrivers } = engine.modules;
  return Promise.all(
    volumes.list().map(async (record) => ({
      ...volumeView(volumeDrivers.localInfo(record)),
      UsageData: { RefCount: volumes.users(record.name).length, Size: await volumes.bytes(record.name) },
    })),
  );
}
