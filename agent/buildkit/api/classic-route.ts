import { fullName } from '#proto/image/reference.ts';
import { type BuildMessages, buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';
import { type BuildOptions, randomId } from '../../core/build/build.ts';
import type { Builds } from '../builds/builds.ts';
import { isOn } from '../exporters/image-options.ts';
import type { FrontendOptions } from '../solve/frontend.ts';
import { type ControlModules, runBuild } from './control.ts';

/** Sends a message of the JSON stream that answers the request. */
export type WriteMessage = (message: object) => Promise<void>;

/** The parameters of POST /build. */
export interface BuildQuery {
  readonly options: BuildOptions;
  /** Address of the context. Empty: it is the request's body. `client-session`: the client's session serves it. */
  readonly remote: string;
  /** Id of the client's session; empty if it has none. */
  readonly session: string;
  readonly outputs: readonly BuildMessages['Typed'][];
}

export interface ClassicRequest extends BuildQuery {
  readonly body: AsyncIterable<Uint8Array>;
}

/**
 * Handles `POST /build?version=2`, the route by which SDKs and docker 18.09 to 22 use BuildKit. Runs an ordinary BuildKit
 * build and sends its status as a JSON stream. Returns the id of the image; undefined if the build stored none.
 */
export async function buildByQuery(
  builds: Builds,
  query: ClassicRequest,
  signal: AbortSignal,
  write: WriteMessage,
  modules: ControlModules,
): Promise<string | undefined> {
  const request = solveRequest(query, randomId(modules.random).slice(0, 25));
  const build = builds.open(request.ref);
  const bodyRead = Promise.withResolvers<void>();
  build.auths = query.options.auths;
  if (query.remote === '') build.upload = notifyAtEnd(query.body, bodyRead.resolve);
  else bodyRead.resolve();
  const report = async (): Promise<void> => {
    // Some clients and proxies stop sending the body when the response begins.
    await bodyRead.promise;
    for await (const update of build.log.read(signal)) {
      const status = buildkitCodec.encode('Status', update);
      await write({ id: 'moby.buildkit.trace', aux: Buffer.from(status).toString('base64') });
    }
  };
  const running = runBuild(builds, request, signal, modules).finally(bodyRead.resolve);
  const [result] = await Promise.allSettled([running, report()]);
  if (result.status === 'rejected') throw result.reason;
  const id = result.value['containerimage.config.digest'];
  if (id === undefined || !request.exporters.some(isStored)) return undefined;
  await write({ id: 'moby.image.id', aux: { ID: id } });
  return id;
}

async function* notifyAtEnd(body: ClassicRequest['body'], onEnd: () => void): AsyncGenerator<Uint8Array> {
  yield* body;
  onEnd();
}

function solveRequest(query: BuildQuery, ref: string): BuildMessages['SolveRequest'] {
  const { options, session } = query;
  const frontendAttrs = frontendOptionsOf(query);
  const inlineArg = 'build-arg:BUILDKIT_INLINE_CACHE';
  const isInline = frontendAttrs[inlineArg] !== '' && isOn(frontendAttrs, inlineArg);
  const encoded = buildkitCodec.encode('SolveRequest', {
    ref,
    cache: {
      exports: isInline ? [{ type: 'inline', attrs: {} }] : [],
      importRefs: [...options.cacheFrom],
    },
    entitlements: options.network === 'host' ? ['network.host'] : [],
    session,
    frontend: 'dockerfile.v0',
    frontendAttrs,
    exporters: exportersOf(query),
  });
  // Decoding gives the other fields their defaults.
  return buildkitCodec.decode('SolveRequest', encoded);
}

/** Returns the outputs, by default one to the image store. The tags of the request name the stored images. */
function exportersOf({ outputs, options: { tags } }: BuildQuery): BuildMessages['Typed'][] {
  const names = tags.length > 0 && { name: tags.map(fullName).join(',') };
  return (outputs.length > 0 ? outputs : [{ type: 'moby', attrs: {} }])
    .filter(({ type }) => type !== 'cacheonly')
    .map((output) => (isStored(output) ? { ...output, attrs: { ...output.attrs, ...names } } : output));
}

function isStored({ type }: BuildMessages['Typed']): boolean {
  return type === 'moby' || type === 'image';
}

/** Converts the parameters to options of the Dockerfile frontend. */
function frontendOptionsOf({ options, remote }: BuildQuery): FrontendOptions {
  const { host } = options;
  const given = {
    context: remote === 'client-session' ? '' : remote,
    // Docker takes `.` for the default name.
    filename: options.dockerfile === '.' ? '' : options.dockerfile,
    target: options.target,
    platform: options.platform,
    'image-resolve-mode': options.pull ? 'pull' : '',
    'force-network-mode': options.network,
    'add-hosts': host.ExtraHosts?.join(','),
    ulimit: host.Ulimits?.map(({ Name, Soft, Hard }) => `${Name}=${Soft}:${Hard}`).join(','),
    'shm-size': host.ShmSize,
    'cgroup-parent': host.CgroupParent,
    memory: host.Memory,
    memswap: host.MemorySwap,
    cpushares: host.CpuShares,
    cpuperiod: host.CpuPeriod,
    cpuquota: host.CpuQuota,
    cpusetcpus: host.CpusetCpus,
    cpusetmems: host.CpusetMems,
  };
  return Object.fromEntries<string>([
    ...Object.entries(given).flatMap(([name, value]) => (value ? [[name, String(value)] as const] : [])),
    ...[...options.buildArgs].map(([name, value]) => [`build-arg:${name}`, value] as const),
    ...Object.entries(options.labels).map(([name, value]) => [`label:${name}`, value] as const),
    ...(options.noCache === true ? [['no-cache', ''] as const] : []),
  ]);
}
