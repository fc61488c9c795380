import { randomUUID } from 'node:crypto';
import { type ClientHttp2Session, connect, type IncomingHttpHeaders } from 'node:http2';
import { parseByteSize } from '#proto/base/bytes.ts';
import type { BuildInput, BuildMessage, BuildMessages } from '#proto/rpc/h2/buildkit-codec.ts';
import { readBatches, writeMessage } from '#proto/rpc/h2/messages.ts';
import { failureIn } from '#proto/rpc/h2/status.ts';
import type { DockerAnswer } from '../../docker-cli.ts';
import type { BuildCase } from '../build-case.ts';
import type { TimeOf } from '../case-files.ts';
import { listingOf } from './listing.ts';
import { openSession, upgradedSocket } from './session-peer.ts';

/* A BuildKit client inside the test's process. It takes a small part of the processor time that buildx takes to start. */

export interface ApiBuildOpts {
  readonly tag: string;
  readonly useCache: boolean;
  readonly contextName: string;
  readonly cacheNamespace: string;
  readonly timeOf: TimeOf | undefined;
  readonly timeoutMs: number;
  /** Marks the build as clients mark their probes. */
  readonly isInternal?: boolean;
}

type Option = readonly [name: string, value: string];

/** Converts the value of a flag of buildx to options of the Dockerfile frontend. */
const FLAGS: Readonly<Record<string, (value: string) => readonly Option[]>> = {
  network: (value) => [['force-network-mode', value]],
  'add-host': (value) => [['add-hosts', value.replace(':', '=')]],
  'shm-size': (value) => [['shm-size', String(parseByteSize(value))]],
  ulimit: (value) => [['ulimit', value]],
  'build-arg': (value) => [splitAtEquals(`build-arg:${value}`)],
  'no-cache-filter': (value) => [['no-cache', value]],
  // An entitlement, which `requestOf` sends.
  allow: () => [],
};

/** True if this client can send the case as buildx would. */
export function canBuildByApi(given: BuildCase): boolean {
  const hasKnownFlags = flagsOf(given).every(([name]) => name in FLAGS);
  // JSON escapes the characters that stand for bytes which are not UTF-8.
  return hasKnownFlags && !given.isClassic && !given.output && !JSON.stringify(given).includes('\\udc');
}

/** Builds and tags a case. The answer has the steps, the image id and the error as `--progress=plain` prints them. */
export async function buildByApi(
  socket: string,
  given: BuildCase,
  opts: ApiBuildOpts,
): Promise<DockerAnswer> {
  const ref = randomUUID();
  const { secrets, ssh } = given;
  const files = (headers: IncomingHttpHeaders): ReturnType<typeof listingOf> =>
    listingOf(given, headers, opts.timeOf);
  using _session = await openSession(socket, ref, files, { sharedKey: opts.contextName, secrets, ssh });
  const connection = await upgradedSocket(socket, '/grpc');
  const control = connect('http://localhost', { createConnection: () => connection }).on(
    'error',
    () => undefined,
  );
  const signal = AbortSignal.timeout(opts.timeoutMs);
  try {
    const [statuses, [solved]] = await Promise.all([
      call(control, ['Status', 'BuildRef', 'Status'], { ref }, signal),
      call(control, ['Solve', 'SolveRequest', 'SolveResponse'], requestOf(given, ref, opts), signal),
    ]);
    const id = solved?.exporterResponse['containerimage.config.digest'];
    return { code: 0, out: '', err: `${printed(statuses)}\nwriting image ${id}\n` };
  } catch (error) {
    return { code: signal.aborted ? null : 1, out: '', err: `\nERROR: ${(error as Error).message}\n` };
  } finally {
    control.destroy();
  }
}

async function call<Request extends BuildMessage, Response extends BuildMessage>(
  control: ClientHttp2Session,
  [method, request, response]: readonly [string, Request, Response],
  message: BuildInput<Request>,
  signal: AbortSignal,
): Promise<BuildMessages[Response][]> {
  const path = `/moby.buildkit.v1.Control/${method}`;
  const stream = control.request(
    { ':method': 'POST', ':path': path, 'content-type': 'application/grpc' },
    { signal },
  );
  let headers: IncomingHttpHeaders = {};
  for (const event of ['response', 'trailers'])
    stream.on(event, (more: IncomingHttpHeaders) => (headers = { ...headers, ...more }));
  stream.on('error', () => undefined);
  await writeMessage(stream, request, message);
  stream.end();
  const batches = await Array.fromAsync(readBatches(stream, response));
  const failure = failureIn(headers, path);
  if (failure) throw failure;
  return batches.flat();
}

function requestOf(given: BuildCase, ref: string, opts: ApiBuildOpts): BuildInput<'SolveRequest'> {
  const prefixed = (prefix: string, values: Readonly<Record<string, string>> = {}): Option[] =>
    Object.entries(values).map(([name, value]) => [`${prefix}:${name}`, value]);
  const contexts = Object.entries(given.contexts ?? {}).map(
    ([name, source]): Option => [`context:${name}`, typeof source === 'string' ? source : `local:${name}`],
  );
  const flags = flagsOf(given);
  const options: Option[] = [
    ...prefixed('build-arg', { BUILDKIT_CACHE_MOUNT_NS: opts.cacheNamespace, ...given.buildArgs }),
    ...prefixed('label', given.labels),
    ...contexts,
    ...flags.flatMap(([name, value]) => FLAGS[name]?.(value) ?? []),
    ['target', given.target ?? ''],
  ];
  return {
    ref,
    session: ref,
    internal: opts.isInternal ?? false,
    frontend: 'dockerfile.v0',
    frontendAttrs: { ...Object.fromEntries(options), ...(!opts.useCache && { 'no-cache': '' }) },
    entitlements: flags.flatMap(([name, value]) => (name === 'allow' ? [value] : [])),
    exporters: [{ type: 'moby', attrs: { name: opts.tag } }],
  };
}

function flagsOf({ flags = [] }: BuildCase): Option[] {
  return flags.map((flag) => splitAtEquals(flag.slice('--'.length)));
}

function splitAtEquals(text: string): Option {
  const [name = '', ...value] = text.split('=');
  return [name, value.join('=')];
}

function printed(statuses: readonly BuildMessages['Status'][]): string {
  const newest = new Map(
    statuses.flatMap(({ vertexes }) => vertexes).map((vertex) => [vertex.digest, vertex]),
  );
  return [...newest.values()]
    .map(({ name, cached }, at) => `#${at} ${name}\n#${at} ${cached ? 'CACHED' : 'DONE'}`)
    .join('\n');
}
