import type { Clock } from '#proto/base/clock.ts';
import { sleepOn } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, type Reply } from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { BuildQuery } from '../../buildkit/api/classic-route.ts';
import type { BuildkitService } from '../../buildkit/api/service.ts';
import type { BuilderModules } from '../../core/build/build.ts';
import { NO_SOURCES } from '../../core/build/build-sources.ts';
import type { BuildOutput } from '../../core/build/output.ts';
import { noProgress } from '../../core/image/progress.ts';
import { pruneBuildCache } from './build-prune.ts';
import { parseBuildQuery, wantsBuildkit } from './build-query.ts';
import { type MessageStream, streamMessages } from './message-stream.ts';

/** The running builds, keyed by the client's `buildid`, which POST /build/cancel refers to. */
type Running = Map<string, AbortController>;

/** Returns BuildKit's API of this node, which is loaded at its first use. */
type Buildkit = () => Promise<Pick<BuildkitService, 'build'>>;

type Messages = Pick<MessageStream, 'write' | 'progress'>;

/** Runs a build and returns the id of its image; undefined if it stored none. */
type Builder = (out: Messages, signal: AbortSignal) => Promise<string | undefined>;

/** `remote` of a build whose context is the body of a second request, and the prefix of that request's `buildid`. */
const UPLOAD = 'upload-request';

/** Returns the routes below /build. */
export function buildRoutes(modules: BuilderModules, buildkit?: Buildkit): Route[] {
  const running: Running = new Map();
  const uploads = new BuildUploads(modules);
  const builderFor = (request: ApiRequest): Builder => {
    if (wantsBuildkit(request.query)) return buildkitBuilder(request, uploads, buildkit);
    refuseClassic(request.caller);
    return classicBuilder(parseBuildQuery(request), request.body, modules);
  };
  return [
    route('POST /build', 'build', (request) => streamBuild(request, running, builderFor(request))),
    route('POST /build/prune', 'engine', (request) => pruneBuildCache(request, modules)),
    route('POST /build/cancel', 'build', (request) => cancel(request, running)),
  ];
}

/** The classic builder keeps its instructions as images and containers of the node, which no project owns. */
function refuseClassic({ name, rights }: Caller): void {
  if (rights.isAdministrator) return;
  throw new ShoalError(
    'FORBIDDEN',
    `${name} may not use the classic builder, only an administrator may: install buildx, and do not set DOCKER_BUILDKIT=0`,
  );
}

/** Clients choose the id of a build, so it names only the builds of their own credential. */
function keyOf({ credential, rights }: Caller, id: string): string {
  return rights.isAdministrator ? id : `${credential}/${id}`;
}

function buildkitBuilder(request: ApiRequest, uploads: BuildUploads, buildkit?: Buildkit): Builder {
  if (!buildkit)
    throw invalid(
      'BuildKit is not supported by this daemon: build with the classic builder (DOCKER_BUILDKIT=0)',
    );
  const query = parseBuildQuery(request);
  const { caller } = request;
  const id = request.query.get('buildid') ?? '';
  return async (out, signal) => {
    if (id.startsWith(`${UPLOAD}:`)) {
      await uploads.offer(keyOf(caller, id.slice(UPLOAD.length + 1)), request.body, signal);
      return undefined;
    }
    using upload = query.remote === UPLOAD ? await uploads.take(keyOf(caller, id), signal) : undefined;
    const source = upload ? { remote: '', body: upload.body } : { body: request.body };
    return await (await buildkit()).build(request, { ...query, ...source }, signal, (message) =>
      out.write(message),
    );
  };
}

function classicBuilder(
  { options, remote, outputs }: BuildQuery,
  body: ApiRequest['body'],
  modules: BuilderModules,
): Builder {
  return async (out, signal) => {
    // Load the builder at the first build, so that nodes without builds save its memory.
    const { build, remoteContext } = await import('../../core/build/builder.ts');
    const output = classicOutput(out);
    const all = { ...modules, sources: NO_SOURCES };
    const context = remote === '' ? body : remoteContext(remote, out.progress, signal, all);
    const { id } = await build(context, options, output, signal, modules);
    if (outputs.length > 0)
      await output.text('[Warning] The parameter outputs has no effect without BuildKit (version=2)\n');
    return id;
  };
}

/** Streams the messages of a build. Its signal aborts when the client disconnects or cancels the build by its id. */
async function streamBuild(
  { query, signal, caller }: ApiRequest,
  running: Running,
  build: Builder,
): Promise<Reply> {
  const id = query.get('buildid') ?? '';
  const key = keyOf(caller, id);
  const cancelled = new AbortController();
  if (id !== '') running.set(key, cancelled);
  return await streamMessages(signal, async (out, stop) => {
    try {
      await (boolQuery(query, 'q') ? quiet(build) : build)(out, AbortSignal.any([stop, cancelled.signal]));
    } finally {
      if (running.get(key) === cancelled) running.delete(key);
    }
  });
}

function cancel({ query, caller }: ApiRequest, running: Running): Reply {
  const id = query.get('id') ?? '';
  if (id === '') throw invalid('build ID not provided');
  running.get(keyOf(caller, id))?.abort(new ShoalError('CANCELLED', 'Build cancelled'));
  return emptyReply(204);
}

/** Docker's client prints stderr output of commands in red. */
const RED = '\u001b[91m';
const PLAIN = '\u001b[0m';

function classicOutput(out: Messages): BuildOutput {
  const text = async (stream: string): Promise<void> => {
    if (stream !== '') await out.write({ stream });
  };
  return {
    text,
    errorText: (stream) => text(stream && `${RED}${stream}${PLAIN}`),
    progress: out.progress,
    built: (imageId) => out.write({ aux: { ID: imageId } }),
  };
}

/** Maximum number of characters that a quiet build keeps for a failure report. Later output is discarded. */
const KEPT_CHARS_MAX = 1024 * 1024;

/** `docker build --quiet`: sends only the image id after success, and the build's messages after a failure. */
function quiet(build: Builder): Builder {
  return async (out, signal) => {
    const kept: object[] = [];
    let chars = 0;
    const write = (message: object): Promise<void> => {
      if (chars < KEPT_CHARS_MAX) kept.push(message);
      chars += JSON.stringify(message).length;
      return Promise.resolve();
    };
    const id = await build({ write, progress: noProgress }, signal).catch(async (error: unknown) => {
      for (const message of kept) await out.write(message);
      throw error;
    });
    if (id !== undefined) await out.write({ stream: `${id}\n` });
    return id;
  };
}

/** How long one of the two requests waits for the other, as in Docker. */
const MEET_MS = 5_000;

type Body = AsyncIterable<Uint8Array>;

/** A received context. Disposal ends the request that carries it. */
interface Upload extends Disposable {
  readonly body: Body;
}

interface Meeting {
  readonly offered: PromiseWithResolvers<Upload>;
  readonly wanted: PromiseWithResolvers<void>;
}

/**
 * Joins the two requests with which docker 18.09 to 22 build an archive from their standard input with BuildKit: one starts
 * the build, the other has the archive as its body. They carry the same build id and arrive in any order.
 */
class BuildUploads {
  readonly #meetings = new Map<string, Meeting>();
  readonly #clock: Clock;

  constructor({ clock }: { readonly clock: Clock }) {
    this.#clock = clock;
  }

  /** Gives the body to the build with this id. Resolves when the build has ended. */
  async offer(id: string, body: Body, signal: AbortSignal): Promise<void> {
    const { offered, wanted } = this.#meeting(id);
    const used = Promise.withResolvers<void>();
    offered.resolve({ body, [Symbol.dispose]: () => used.resolve() });
    await this.#meet(id, wanted.promise, signal);
    await used.promise;
  }

  /** Returns the context of the build with this id. */
  async take(id: string, signal: AbortSignal): Promise<Upload> {
    const { offered, wanted } = this.#meeting(id);
    wanted.resolve();
    return await this.#meet(id, offered.promise, signal);
  }

  #meeting(id: string): Meeting {
    const known = this.#meetings.get(id);
    const meeting = known ?? { offered: Promise.withResolvers(), wanted: Promise.withResolvers() };
    if (known) this.#meetings.delete(id);
    else this.#meetings.set(id, meeting);
    return meeting;
  }

  async #meet<T>(id: string, other: Promise<T>, signal: AbortSignal): Promise<T> {
    const met = new AbortController();
    const late = sleepOn(this.#clock, MEET_MS, AbortSignal.any([signal, met.signal])).then(() => {
      throw new ShoalError('NOT_FOUND', `build ${id}: the client sent only one of build and upload request`);
    });
    try {
      return await Promise.race([other, late]);
    } finally {
      met.abort();
      this.#meetings.delete(id);
    }
  }
}
