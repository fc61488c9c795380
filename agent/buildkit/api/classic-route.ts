import { invalid, ShoalError } from '#proto/base/errors.ts';
import { type BuildMessages, buildkitCodec } from '#proto/rpc/h2/buildkit-codec.ts';
import { randomId } from '../../core/build/build.ts';
import type { Builds } from '../builds/builds.ts';
import type { FrontendOptions } from '../solve/frontend.ts';
import { type ControlModules, runBuild } from './control.ts';

/** Sends a message of the JSON stream that answers the request. */
export type WriteMessage = (message: object) => Promise<void>;

/**
 * Handles `POST /build?version=2`, the route by which docker 18.09 to 22 use BuildKit without the buildx plugin. Runs an
 * ordinary BuildKit build and sends its status as a JSON stream.
 */
export async function buildByQuery(
  builds: Builds,
  query: URLSearchParams,
  signal: AbortSignal,
  write: WriteMessage,
  modules: ControlModules,
): Promise<void> {
  const request = solveRequest(query, randomId(modules.random).slice(0, 25));
  const { log } = builds.open(request.ref);
  const report = async (): Promise<void> => {
    for await (const update of log.read(signal)) {
      const status = buildkitCodec.encode('Status', update);
      await write({ id: 'moby.buildkit.trace', aux: Buffer.from(status).toString('base64') });
    }
  };
  const [result] = await Promise.allSettled([runBuild(builds, request, signal, modules), report()]);
  if (result.status === 'rejected') throw result.reason;
  const id = result.value['containerimage.config.digest'];
  if (id === undefined) return;
  await write({ id: 'moby.image.id', aux: { ID: id } });
  if (isOn(query, 'q')) await write({ stream: `${id}\n` });
}

function solveRequest(query: URLSearchParams, ref: string): BuildMessages['SolveRequest'] {
  const remote = query.get('remote') ?? '';
  if (remote !== 'client-session')
    throw new ShoalError(
      'NOT_IMPLEMENTED',
      `builds with BuildKit need their files from the client's session (remote=client-session), not ${JSON.stringify(remote)}`,
    );
  const names = query.getAll('t').filter((name) => name !== '');
  const image = { type: 'moby', attrs: { name: names.join(',') } };
  const outputs = parsed<{ Type: string; Attrs?: Record<string, string> }[]>(query, 'outputs') ?? [];
  const exporters = outputs.map(({ Type: type, Attrs: attrs = {} }) => ({ type, attrs }));
  const cacheFrom = parsed<string[]>(query, 'cachefrom') ?? [];
  const imports = cacheFrom.map((name) => ({ type: 'registry', attrs: { ref: name } }));
  const options = optionsOf(query);
  const isInline = /^(1|t|true)$/i.test(options['build-arg:BUILDKIT_INLINE_CACHE'] ?? '');
  return {
    ...buildkitCodec.decode('SolveRequest', new Uint8Array()),
    ref,
    cache: { exports: isInline ? [{ type: 'inline', attrs: {} }] : [], imports },
    entitlements: query.get('networkmode') === 'host' ? ['network.host'] : [],
    session: query.get('session') ?? '',
    frontend: 'dockerfile.v0',
    frontendAttrs: options,
    exporters: exporters.length > 0 ? exporters : [image],
  };
}

/** Maps query parameters to the frontend options with the same meaning. */
const OPTIONS = {
  dockerfile: 'filename',
  target: 'target',
  platform: 'platform',
  networkmode: 'force-network-mode',
  shmsize: 'shm-size',
  cgroupparent: 'cgroup-parent',
  memory: 'memory',
  memswap: 'memswap',
  cpushares: 'cpushares',
  cpuperiod: 'cpuperiod',
  cpuquota: 'cpuquota',
  cpusetcpus: 'cpusetcpus',
  cpusetmems: 'cpusetmems',
} as const;

/** Converts the query parameters to options of the Dockerfile frontend. */
function optionsOf(query: URLSearchParams): FrontendOptions {
  const plain = Object.entries(OPTIONS).map(([name, option]) => [option, query.get(name) ?? '']);
  const mapped = (name: string, prefix: string): [string, string][] =>
    Object.entries(parsed<Record<string, string | null>>(query, name) ?? {}).flatMap(([key, value]) =>
      value === null ? [] : [[prefix + key, value]],
    );
  const ulimits = parsed<{ Name: string; Soft: number; Hard: number }[]>(query, 'ulimits') ?? [];
  return {
    ...Object.fromEntries(plain.filter(([, value]) => value !== '')),
    ...Object.fromEntries([...mapped('buildargs', 'build-arg:'), ...mapped('labels', 'label:')]),
    ...(ulimits.length > 0 && {
      ulimit: ulimits.map(({ Name, Soft, Hard }) => `${Name}=${Soft}:${Hard}`).join(','),
    }),
    ...(query.get('extrahosts') && { 'add-hosts': query.getAll('extrahosts').join(',') }),
    ...(isOn(query, 'nocache') && { 'no-cache': '' }),
    ...(isOn(query, 'pull') && { 'image-resolve-mode': 'pull' }),
  };
}

function isOn(query: URLSearchParams, name: string): boolean {
  return /^(1|true)$/i.test(query.get(name) ?? '');
}

function parsed<T>(query: URLSearchParams, name: string): T | null {
  const text = query.get(name) ?? '';
  if (text === '') return null;
  try {
    return JSON.parse(text) as T | null;
  } catch (error) {
    throw invalid(`build option ${name}: expected JSON, got ${JSON.stringify(text)}`, {
      cause: error,
    });
  }
}
