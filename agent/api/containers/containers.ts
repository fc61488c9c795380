import type { Clock } from '#proto/base/clock.ts';
import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import { mapLimited } from '#proto/base/limiter.ts';
import { unlessLate } from '#proto/base/wake.ts';
import { pruneFilter } from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply, streamReply } from '#proto/http/types.ts';
import type { Container } from '../../core/containers/container.ts';
import { emitContainer } from '../../core/containers/container-events.ts';
import type { CreateRequest, EndpointConfig, HostConfig } from '../../core/containers/container-types.ts';
import { checkStartByClient } from '../../core/containers/task-containers.ts';
import type { HostConfigChanges } from '../../core/containers/updater.ts';
import type { WaitCondition } from '../../core/engine.ts';
import { processTable } from '../../core/execs/top.ts';
import { cgroupOf } from '../../core/execs/usage.ts';
import type { ContainerConfig } from '../../core/image/container-config.ts';
import { FILE_CALLS_MAX } from '../../core/linux/files/folder.ts';
import { removeLink } from '../../core/networks/links.ts';
import type { Engine } from '../../core/open-engine.ts';
import { checkedBody } from '../body-shape.ts';
import { attachWebSocket } from './attach-socket.ts';
import { listContainers } from './container-list.ts';
import { CONTAINER, HOST_CONFIG } from './container-shape.ts';
import { stats } from './container-stats.ts';
import { attach, logs } from './container-streams.ts';
import { inspectView } from './container-views.ts';
import { requestOfVersion, warningsOfVersion } from './create-versions.ts';

/** Routes for the containers of this machine. */
export function containerRoutes({ engine }: { readonly engine: Engine }): Route[] {
  const { containers } = engine;
  const change = (verb: string, act: (request: ApiRequest) => Promise<void>): Route =>
    route(`POST /containers/{id}/${verb}`, 'engine', (request) => act(request).then(() => emptyReply()));
  return [
    route('GET /containers/json', 'view', async (request) => json(await listContainers(engine, request))),
    route('POST /containers/create', 'engine', (request) => create(engine, request)),
    route('POST /containers/prune', 'engine', (request) => prune(engine, request)),
    route('GET /containers/{id*}/json', 'view', (request) => inspect(engine, request)),
    route('GET /containers/{id}/top', 'processes', (request) => top(engine, request)),
    route('GET /containers/{id}/logs', 'logs', (request) => logs(engine, request)),
    route('GET /containers/{id}/stats', 'view', (request) => stats(engine, request)),
    route('POST /containers/{id}/attach', 'exec', (request) => attach(engine, request)),
    route('GET /containers/{id}/attach/ws', 'exec', (request) => attachWebSocket(engine, request)),
    change('start', (request) => start(engine, request)),
    change('stop', ({ ref, query }) => containers.stop(ref, stopOpts(query))),
    change('restart', ({ ref, query }) => containers.restart(ref, stopOpts(query))),
    change('kill', ({ ref, query }) => containers.kill(ref, query.get('signal') ?? '')),
    change('pause', ({ ref }) => containers.pause(ref)),
    change('unpause', ({ ref }) => containers.unpause(ref)),
    change('rename', ({ ref, query }) => containers.rename(ref, query.get('name') ?? '')),
    route('POST /containers/{id}/resize', 'exec', (request) => resize(engine, request)),
    route('POST /containers/{id}/update', 'engine', (request) => update(engine, request)),
    route('POST /containers/{id}/wait', 'view', (request) => wait(engine, request)),
    route('DELETE /containers/{id*}', 'engine', (request) => remove(engine, request)),
  ];
}

type CreateBody = ContainerConfig & {
  readonly HostConfig?: HostConfig | null;
  readonly NetworkingConfig?: {
    readonly EndpointsConfig?: Record<string, EndpointConfig | null> | null;
  } | null;
};

async function create({ containers, modules }: Engine, request: ApiRequest): Promise<Reply> {
  const {
    HostConfig: hostConfig,
    NetworkingConfig: networking,
    ...config
  } = checkedBody(await request.json<CreateBody>(), CONTAINER);
  const createRequest: CreateRequest = {
    config,
    hostConfig: hostConfig ?? {},
    endpoints: networking?.EndpointsConfig ?? {},
    platform: request.query.get('platform') ?? '',
  };
  const { minor } = request.version;
  const { id, warnings } = await containers.create(
    request.query.get('name') || undefined,
    requestOfVersion(createRequest, minor, modules.machine),
  );
  return json({ Id: id, Warnings: [...warnings, ...warningsOfVersion(createRequest, minor)] }, 201);
}

async function inspect(engine: Engine, { ref, query, version }: ApiRequest): Promise<Reply> {
  const container = engine.containers.find(ref);
  const view = inspectView(engine, container, version.minor);
  if (!boolQuery(query, 'size')) return json(view);
  return json({ ...view, ...(await engine.modules.rootfs.sizes(container.spec)) });
}

async function start({ containers }: Engine, { ref }: ApiRequest): Promise<void> {
  checkStartByClient(containers.find(ref), containers);
  await containers.start(ref);
}

function stopOpts(query: URLSearchParams): { signal?: string; graceMs?: number } {
  const signal = query.get('signal');
  const seconds = query.get('t');
  if (seconds !== null && !/^-?\d+$/.test(seconds)) throw invalid(`invalid number of seconds: ${seconds}`);
  return {
    ...(signal ? { signal } : {}),
    ...(seconds === null ? {} : { graceMs: Number(seconds) * 1000 }),
  };
}

async function remove({ containers, modules }: Engine, { ref, query }: ApiRequest): Promise<Reply> {
  if (boolQuery(query, 'link')) {
    removeLink(modules.containers, ref);
    return emptyReply();
  }
  await containers.remove(ref, {
    force: boolQuery(query, 'force'),
    volumes: boolQuery(query, 'v'),
  });
  return emptyReply();
}

const CONDITIONS: Readonly<Record<string, WaitCondition>> = {
  '': 'not-running',
  'not-running': 'not-running',
  'next-exit': 'next-exit',
  removed: 'removed',
};

/** Sends the response header at once, because clients start the container only after they have received it. */
function wait({ containers, modules }: Engine, { ref, query, signal }: ApiRequest): Reply {
  const awaitedCondition = query.get('condition') ?? '';
  const condition = CONDITIONS[awaitedCondition];
  if (condition === undefined) throw invalid(`invalid condition: "${awaitedCondition}"`);
  const container = containers.find(ref);
  const exit = container.wait(condition, signal);
  // `docker attach` sends its wait before it attaches, and `docker run` afterwards.
  const sent =
    condition === 'not-running'
      ? container.io.laterClientsClosed(exit.catch(() => undefined))
      : container.io.clientsClosed();
  const waiting = afterOutput(exit, sent, modules.clock);
  waiting.catch(() => undefined);
  return streamReply('application/json', waitBody(waiting, condition === 'not-running'));
}

/** Frees a program that waits for the exit before it reads the output. */
const OUTPUT_WAIT_MS_MAX = 10 * 60_000;

/**
 * Holds an exit back until all output is `sent`. Docker's client takes a broken stream for its end, so with the exit code in
 * hand it would report success if the daemon stopped before that.
 */
async function afterOutput<T>(
  exit: Promise<T>,
  sent: Promise<unknown>,
  clock: Pick<Clock, 'timer'>,
): Promise<T> {
  await exit;
  await unlessLate(sent, OUTPUT_WAIT_MS_MAX, clock);
  return await exit;
}

/**
 * Yields the response body with the exit code. If `says` is true, it includes the error of a failed start. Clients that
 * wait for the next exit get that error from their own start request instead.
 */
async function* waitBody(waiting: ReturnType<Container['wait']>, says: boolean): AsyncGenerator<string> {
  const { exitCode, error } = await waiting;
  const why = says && error ? { Error: { Message: error } } : {};
  yield `${JSON.stringify({ StatusCode: exitCode, ...why })}\n`;
}

function resize({ containers }: Engine, { ref, query }: ApiRequest): Reply {
  containers.resize(ref, ...terminalSize(query));
  return emptyReply(200);
}

/** The kernel stores the rows and the columns of a terminal in 16 bits. */
const TERMINAL_SIZE_MAX = 65_535;

/** Reads the size of a terminal. Throws INVALID_ARGUMENT with Docker's messages. */
export function terminalSize(query: URLSearchParams): [rows: number, columns: number] {
  const read = (name: string, text: string): number => {
    if (!/^-?\d+$/.test(text)) throw invalid(`invalid resize ${name} "${text}": invalid syntax`);
    if (Number(text) >= 0 && Number(text) <= TERMINAL_SIZE_MAX) return Number(text);
    throw invalid(`invalid resize ${name} "${text}": value out of range`);
  };
  return [read('height', query.get('h') ?? ''), read('width', query.get('w') ?? '')];
}

/** Earlier clients send a `PidsLimit` of 0 with every update, which would remove the limit. */
const PIDS_UPDATE_SINCE_MINOR = 40;

async function update({ updater }: Engine, request: ApiRequest): Promise<Reply> {
  const changes = checkedBody(await request.json<HostConfigChanges>(), HOST_CONFIG);
  const hasPids = request.version.minor >= PIDS_UPDATE_SINCE_MINOR;
  const warnings = await updater.update(request.ref, hasPids ? changes : { ...changes, PidsLimit: null });
  return json({ Warnings: warnings.length > 0 ? warnings : null });
}

async function top(engine: Engine, { ref, query }: ApiRequest): Promise<Reply> {
  const container = engine.containers.find(ref);
  if (!container.hasProcess) throw new ShoalError('CONFLICT', `container ${container.id} is not running`);
  emitContainer(engine.modules.events, container, 'top');
  return json(
    await processTable(cgroupOf(engine.modules, container).processes(), query.get('ps_args') ?? ''),
  );
}

async function prune({ containers, modules }: Engine, { query }: ApiRequest): Promise<Reply> {
  const isPruned = pruneFilter(query, modules.clock.wallMs());
  const chosen = containers
    .all()
    .filter(({ spec, isRunning }) => !isRunning && isPruned(spec.config.Labels, Date.parse(spec.createdAt)));
  // Removals at the same time share their disk sync.
  const sizes = await mapLimited(chosen, FILE_CALLS_MAX, async ({ id }) => {
    const size = await modules.rootfs.changedBytes(id);
    return await containers.remove(id).then(() => size, skipChanged);
  });
  const deleted = chosen.filter((_, at) => sizes[at] !== undefined).map(({ id }) => id);
  const bytes = sizes.reduce<number>((sum, size) => sum + (size ?? 0), 0);
  modules.events.emit('container', 'prune', '', { reclaimed: String(bytes) });
  return json({ ContainersDeleted: deleted.length > 0 ? deleted : null, SpaceReclaimed: bytes });
}

/** Another request may start or remove a container after a prune has chosen it. */
function skipChanged(error: unknown): undefined {
  if (!['CONFLICT', 'NOT_FOUND'].includes(codeOf(error))) throw error;
}
