import { invalid } from '#proto/base/errors.ts';
import { mapLimited } from '#proto/base/limiter.ts';
import {
  type Filters,
  flagFilter,
  matchesFilter,
  matchesLabels,
  parseFilters,
  selectByRegExp,
} from '#proto/http/filters.ts';
import { type ApiRequest, boolQuery } from '#proto/http/types.ts';
import { humanAge } from '#proto/text/age.ts';
import { TASK_LABEL } from '#proto/types/specs.ts';
import type { Container } from '../../core/containers/container.ts';
import { compareTimestamps } from '../../core/containers/record.ts';
import { FILE_CALLS_MAX } from '../../core/linux/files/folder.ts';
import { linkNamesById } from '../../core/networks/links.ts';
import type { Engine } from '../../core/open-engine.ts';
import { manifestView, mountsView, networksView, portList } from './container-views.ts';

const KEYS = [
  'ancestor',
  'annotation',
  'before',
  'exited',
  'expose',
  'health',
  'id',
  'is-task',
  'isolation',
  'label',
  'name',
  'network',
  'publish',
  'since',
  'status',
  'volume',
];
const STATUSES = ['created', 'running', 'paused', 'restarting', 'removing', 'exited', 'dead'];

const HEALTHS = ['none', 'starting', 'healthy', 'unhealthy'];

/** An engine with all of its containers, or with those that a caller may see. */
export interface ListedEngine extends Pick<Engine, 'modules'> {
  readonly containers: Pick<Engine['containers'], 'all' | 'find'>;
}

/** Returns the response of GET /containers/json: the selected containers, newest first. */
export async function listContainers(
  engine: ListedEngine,
  { query, version }: ApiRequest,
): Promise<Record<string, unknown>[]> {
  const filters = parseFilters(query, KEYS);
  const limit = Number(query.get('limit') ?? 0);
  const asksForState = filters.has('status') || filters.has('exited');
  const all = boolQuery(query, 'all') || limit > 0 || asksForState;
  for (const key of ['before', 'since'])
    for (const container of filters.get(key) ?? []) engine.containers.find(container);
  checkWords(filters, 'status', STATUSES);
  checkWords(filters, 'health', HEALTHS);
  const ancestors = filters.has('ancestor') ? await ancestorIds(engine, filters) : undefined;
  const named = await selectByRegExp(engine.containers.all(), filters, 'name', ({ name }) => [
    name,
    `/${name}`,
  ]);
  const chosen = named
    .filter((container) => (all || container.isRunning) && isChosen(container, filters, engine))
    .filter((container) => ancestors === undefined || descendsFrom(engine, container, ancestors))
    .sort(compareAges)
    .reverse();
  const shown = limit > 0 ? chosen.slice(0, limit) : chosen;
  const nowMs = engine.modules.clock.wallMs();
  const linkNames = linkNamesById(engine.modules.containers);
  const views = shown.map((container) => ({
    ...listView(container, nowMs, linkNames.get(container.id)),
    ...newerFields(container, version.minor),
  }));
  if (!boolQuery(query, 'size')) return views;
  const sizes = await mapLimited(shown, FILE_CALLS_MAX, ({ spec }) => engine.modules.rootfs.sizes(spec));
  return views.map((view, at) => ({ ...view, ...sizes[at] }));
}

/** Negative if `a` was created before `b`. */
function compareAges(a: Container, b: Container): number {
  return compareTimestamps(a.spec.createdAt, b.spec.createdAt);
}

/** Returns the fields that API 1.46 to 1.52 have added to the list. */
function newerFields(container: Container, minor: number): Record<string, unknown> {
  const { NetworkMode = 'bridge', Annotations } = container.spec.hostConfig;
  const { Status = 'none', FailingStreak = 0 } = container.state().Health ?? {};
  return {
    ...(minor >= 46 &&
      Object.keys(Annotations ?? {}).length > 0 && { HostConfig: { NetworkMode, Annotations } }),
    ...manifestView(container, minor),
    ...(minor >= 52 && { Health: { Status, FailingStreak } }),
  };
}

function checkWords(filters: Filters, key: string, known: readonly string[]): void {
  for (const word of filters.get(key) ?? [])
    if (!known.includes(word)) throw invalid(`invalid filter '${key}=${word}'`);
}

/** Returns one item of GET /containers/json. `linkNames`: the container's additional names from links. */
export function listView(
  container: Container,
  nowMs: number,
  linkNames: readonly string[] = [],
): Record<string, unknown> {
  const { spec, run } = container;
  return {
    Id: spec.id,
    Names: [spec.name, ...linkNames].map((name) => `/${name}`),
    Image: spec.config.Image,
    ImageID: spec.imageId,
    Command: [spec.path, ...spec.args.map((word) => (word.includes(' ') ? `'${word}'` : word))].join(' '),
    Created: Math.floor(Date.parse(spec.createdAt) / 1000),
    Ports: portList(container),
    Labels: spec.config.Labels ?? {},
    State: run.status,
    Status: statusText(container, nowMs),
    HostConfig: { NetworkMode: spec.hostConfig.NetworkMode ?? 'bridge' },
    NetworkSettings: { Networks: networksView(container) },
    Mounts: mountsView(container),
  };
}

/** Returns a status such as `Up 3 minutes (healthy)` or `Exited (0) 5 seconds ago`. */
export function statusText({ run }: Container, nowMs: number): string {
  const ago = (at: string): string => humanAge(Date.parse(at), nowMs);
  switch (run.status) {
    case 'running':
      return `Up ${ago(run.startedAt)}${healthText(run.health?.Status)}`;
    case 'paused':
      return `Up ${ago(run.startedAt)} (Paused)`;
    case 'restarting':
      return `Restarting (${run.exitCode}) ${ago(run.finishedAt)} ago`;
    case 'exited':
      return run.finishedAt.startsWith('0001')
        ? 'Created'
        : `Exited (${run.exitCode}) ${ago(run.finishedAt)} ago`;
    case 'removing':
      return 'Removal In Progress';
    case 'dead':
      return 'Dead';
    case 'created':
      return 'Created';
  }
}

function healthText(status: string | undefined): string {
  if (status === undefined || status === 'none') return '';
  return status === 'starting' ? ' (health: starting)' : ` (${status})`;
}

function isChosen(container: Container, filters: Filters, engine: ListedEngine): boolean {
  const { spec, run } = container;
  const isTask = flagFilter(filters, 'is-task');
  return (
    matchesFilter(filters, 'id', (value) => spec.id.startsWith(value)) &&
    matchesFilter(filters, 'status', (value) => run.status === value) &&
    matchesFilter(
      filters,
      'exited',
      (value) => run.status === 'exited' && run.exitCode === exitCodeOf(value),
    ) &&
    matchesFilter(filters, 'health', (value) => (run.health?.Status ?? 'none') === value) &&
    matchesFilter(filters, 'before', (value) => compareAges(container, engine.containers.find(value)) < 0) &&
    matchesFilter(filters, 'since', (value) => compareAges(container, engine.containers.find(value)) > 0) &&
    matchesFilter(filters, 'network', (value) => isOnNetwork(container, value)) &&
    matchesFilter(filters, 'volume', (value) =>
      spec.mounts.some(({ name, destination, source }) => [name, destination, source].includes(value)),
    ) &&
    matchesFilter(filters, 'publish', (value) => hasPort(container, value, true)) &&
    matchesFilter(filters, 'expose', (value) => hasPort(container, value, false)) &&
    (isTask === undefined || TASK_LABEL in (spec.config.Labels ?? {}) === isTask) &&
    matchesLabels(filters, spec.hostConfig.Annotations, 'annotation') &&
    matchesLabels(filters, spec.config.Labels)
  );
}

function exitCodeOf(value: string): number {
  if (/^-?\d+$/.test(value)) return Number(value);
  throw invalid(`invalid filter 'exited=${value}'`);
}

/** Returns the ids of the images that the filter `ancestor` names. A missing image matches no container. */
async function ancestorIds({ modules: { images } }: ListedEngine, filters: Filters): Promise<string[]> {
  const results = await Promise.allSettled(
    (filters.get('ancestor') ?? []).map(async (name) => images.resolve(name)),
  );
  return results.flatMap((result) => (result.status === 'fulfilled' ? result.value.id : []));
}

/** Returns true if the container's image is one of `ids`, or was built from one of them. */
function descendsFrom(
  { modules: { images } }: ListedEngine,
  { spec }: Container,
  ids: readonly string[],
): boolean {
  const line = new Set([spec.imageId]);
  // The loop also visits the ids that it adds, and a set cannot hold a cycle.
  for (const id of line) line.add(images.parent(id) ?? id);
  return ids.some((id) => line.has(id));
}

function isOnNetwork(container: Container, value: string): boolean {
  return Object.entries(networksView(container)).some(
    ([name, { NetworkID }]) => name === value || NetworkID === value,
  );
}

/** Matches a port filter such as `80`, `80/tcp` or `8000-8010/udp`. */
function hasPort(container: Container, value: string, published: boolean): boolean {
  const [range = '', protocol = 'tcp'] = value.split('/');
  const [first = 0, last = first] = range.split('-').map(Number);
  return portList(container).some(({ PrivatePort, PublicPort, Type }) => {
    const port = Number(published ? PublicPort : PrivatePort);
    return Type === protocol && port >= first && port <= last;
  });
}
