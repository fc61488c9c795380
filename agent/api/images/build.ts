import { invalid, ShoalError } from '#proto/base/errors.ts';
import { isJsonObject, maybeParseJson } from '#proto/base/json.ts';
import { registryAuths } from '#proto/http/registry-auth.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, type Reply } from '#proto/http/types.ts';
import type { BuildkitService } from '../../buildkit/api/service.ts';
import type { BuilderModules, BuildOptions } from '../../core/build/build.ts';
import { NO_SOURCES } from '../../core/build/build-sources.ts';
import { buildHostConfig } from '../../core/build/container-settings.ts';
import type { BuildOutput } from '../../core/build/output.ts';
import type { HostConfig } from '../../core/containers/container-types.ts';
import { formatPlatform, parsePlatform } from '../../core/image/platform.ts';
import { parseReference } from '../../core/image/reference.ts';
import { pruneBuildCache } from './build-prune.ts';
import { type MessageStream, streamMessages } from './message-stream.ts';

/** The running builds, keyed by the client's `buildid`, which POST /build/cancel refers to. */
type Running = Map<string, AbortController>;

/** Returns BuildKit's API of this node, which is loaded at its first use. */
type Buildkit = () => Promise<Pick<BuildkitService, 'build'>>;

/** Returns the routes below /build. */
export function buildRoutes(modules: BuilderModules, buildkit?: Buildkit): Route[] {
  const running: Running = new Map();
  return [
    route('POST /build', 'build', (request) =>
      request.query.get('version') === '2' && buildkit
        ? startBuildkit(request, running, buildkit)
        : start(request, running, modules),
    ),
    route('POST /build/prune', 'build', (request) => pruneBuildCache(request, modules)),
    route('POST /build/cancel', 'build', (request) => cancel(request, running)),
  ];
}

async function startBuildkit(request: ApiRequest, running: Running, buildkit: Buildkit): Promise<Reply> {
  return await streamBuild(request, running, async (out, signal) => {
    await (await buildkit()).build(request.query, signal, (message) => out.write(message));
  });
}

async function start(request: ApiRequest, running: Running, modules: BuilderModules): Promise<Reply> {
  const { query, headers, body } = request;
  refuseUnsupported(query);
  const options: BuildOptions = { ...optionsOf(query), auths: registryAuths(headers) };
  const remote = query.get('remote') ?? '';
  const isQuiet = boolQuery(query, 'q');
  return await streamBuild(request, running, async (out, signal) => {
    const output = isQuiet ? new QuietOutput(out) : new StreamOutput(out);
    // Load the builder at the first build, so that nodes without builds save its memory.
    const { build, remoteContext } = await import('../../core/build/builder.ts');
    const all = { ...modules, sources: NO_SOURCES };
    const context = remote === '' ? body : remoteContext(remote, output.progress, signal, all);
    const image = await build(context, options, output, signal, modules).catch(output.failed);
    if (isQuiet) await out.write({ stream: `${image.id}\n` });
  });
}

/** Streams the messages of a build. Its signal aborts when the client disconnects or cancels the build by its id. */
async function streamBuild(
  { query, signal }: ApiRequest,
  running: Running,
  build: (out: MessageStream, signal: AbortSignal) => Promise<void>,
): Promise<Reply> {
  const id = query.get('buildid') ?? '';
  const cancelled = new AbortController();
  if (id !== '') running.set(id, cancelled);
  return await streamMessages(signal, async (out, stop) => {
    try {
      await build(out, AbortSignal.any([stop, cancelled.signal]));
    } finally {
      if (running.get(id) === cancelled) running.delete(id);
    }
  });
}

function refuseUnsupported(query: URLSearchParams): void {
  if (query.get('version') === '2') {
    throw invalid(
      'BuildKit is not supported by this daemon: build with the classic builder (DOCKER_BUILDKIT=0)',
    );
  }
  if (boolQuery(query, 'squash')) {
    throw invalid('squash is only supported with experimental mode');
  }
}

function optionsOf(query: URLSearchParams): Omit<BuildOptions, 'auths'> {
  const [dockerfile, target, platform] = ['dockerfile', 'target', 'platform'].map(
    (name) => query.get(name) ?? '',
  );
  return {
    tags: query
      .getAll('t')
      .filter((tag) => tag !== '')
      .map(tagOf),
    buildArgs: new Map(Object.entries(jsonMap(query, 'buildargs')).filter(isGiven)),
    labels: Object.fromEntries(Object.entries(jsonMap(query, 'labels')).filter(isGiven)),
    noCache: boolQuery(query, 'nocache'),
    cacheFrom: listOf(query, 'cachefrom'),
    pull: boolQuery(query, 'pull'),
    remove: boolQuery(query, 'rm', true),
    forceRemove: boolQuery(query, 'forcerm'),
    network: query.get('networkmode') || 'default',
    host: hostConfigOf(query),
    ...(dockerfile && { dockerfile }),
    ...(target && { target }),
    ...(platform && { platform: formatPlatform(parsePlatform(platform)) }),
  };
}

function tagOf(text: string): BuildOptions['tags'][number] {
  const reference = parseReference(text);
  if (reference.digest !== undefined) {
    throw invalid('build tag cannot contain a digest');
  }
  return reference;
}

function jsonMap(query: URLSearchParams, name: string): Record<string, unknown> {
  const text = query.get(name) ?? '';
  if (text === '') return {};
  const parsed = maybeParseJson(text);
  if (isJsonObject(parsed)) return parsed;
  throw invalid(`error reading build args: ${name} must be a JSON object`);
}

/**
 * False for null values: the client sends null for `--build-arg NAME` if the variable is not set in its environment.
 */
function isGiven(entry: [string, unknown]): entry is [string, string] {
  return typeof entry[1] === 'string';
}

function hostConfigOf(query: URLSearchParams): Partial<HostConfig> {
  return buildHostConfig({
    number: (name) => wholeNumber(query.get(name)),
    text: (name) => query.get(name) ?? '',
    extraHosts: listOf(query, 'extrahosts'),
    ulimits: listOf<Ulimit>(query, 'ulimits', isUlimit),
  });
}

/** Parses a whole number. Anything else counts as 0, as in Docker. */
function wholeNumber(text: string | null): number {
  const value = Number(text ?? 0);
  return Number.isSafeInteger(value) ? value : 0;
}

type Ulimit = NonNullable<HostConfig['Ulimits']>[number];

function isText(item: unknown): boolean {
  return typeof item === 'string';
}

function isUlimit(item: unknown): boolean {
  const { Name: name, Soft: soft, Hard: hard } = (item ?? {}) as Partial<Ulimit>;
  return typeof name === 'string' && [soft ?? 0, hard ?? 0].every(Number.isSafeInteger);
}

/** Returns the values of a query parameter, which may be repeated or contain a JSON list. */
function listOf<T = string>(query: URLSearchParams, name: string, isItem = isText): T[] {
  const items = query
    .getAll(name)
    .filter((text) => text !== '')
    .flatMap((text): unknown => (/^[[{]|^null$/.test(text) ? parsedJson(text, name) : text));
  const given = items.filter((item) => item !== null);
  if (given.every(isItem)) return given as T[];
  throw invalid(`error reading ${name} settings`);
}

function parsedJson(text: string, name: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw invalid(`error reading ${name} settings`, { cause: error });
  }
}

function cancel({ query }: ApiRequest, running: Running): Reply {
  const id = query.get('id') ?? '';
  if (id === '') throw invalid('build ID not provided');
  running.get(id)?.abort(new ShoalError('CANCELLED', 'Build cancelled'));
  return emptyReply(204);
}

interface FinalOutput extends BuildOutput {
  /** Ends the output of a failed build and rethrows the error. */
  readonly failed: (error: unknown) => Promise<never>;
}

/** Docker's client prints stderr output of commands in red. */
const RED = '\u001b[91m';
const PLAIN = '\u001b[0m';

/** Sends the build output while the build runs. */
class StreamOutput implements FinalOutput {
  readonly #out: MessageStream;

  constructor(out: MessageStream) {
    this.#out = out;
  }

  async text(text: string): Promise<void> {
    if (text !== '') await this.#out.write({ stream: text });
  }

  async errorText(text: string): Promise<void> {
    if (text !== '') await this.#out.write({ stream: `${RED}${text}${PLAIN}` });
  }

  readonly progress: BuildOutput['progress'] = (progress) => this.#out.progress(progress);

  async built(imageId: string): Promise<void> {
    await this.#out.write({ aux: { ID: imageId } });
  }

  readonly failed = (error: unknown): Promise<never> => Promise.reject(error);
}

/** Maximum number of characters that a quiet build keeps for a failure report. Later output is discarded. */
const KEPT_CHARS_MAX = 1024 * 1024;

/** Output of `docker build --quiet`: discarded after success, sent after a failure. */
class QuietOutput implements FinalOutput {
  readonly #out: MessageStream;
  readonly #kept: string[] = [];
  #keptChars = 0;

  constructor(out: MessageStream) {
    this.#out = out;
  }

  text(text: string): Promise<void> {
    if (this.#keptChars < KEPT_CHARS_MAX) this.#kept.push(text);
    this.#keptChars += text.length;
    return Promise.resolve();
  }

  errorText(text: string): Promise<void> {
    return this.text(`${RED}${text}${PLAIN}`);
  }

  readonly progress = (): void => undefined;

  built(): Promise<void> {
    return Promise.resolve();
  }

  readonly failed = async (error: unknown): Promise<never> => {
    for (const text of this.#kept) await this.#out.write({ stream: text });
    throw error;
  };
}
