import { ShoalError } from '#proto/base/errors.ts';
import { hasBody } from '#proto/http/body.ts';
import {
  type Filters,
  flagFilter,
  lacksLabels,
  matchesFilter,
  matchesLabels,
  parseFilters,
  selectByRegExp,
} from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { Engine } from '../core/open-engine.ts';
import type { VolumeInfo } from '../core/volume-plugins/plugin-volumes.ts';
import { checkedBody } from './body-shape.ts';
import { VOLUME } from './containers/container-shape.ts';

/** Routes for the volumes of this machine. */
export function volumeRoutes({ engine }: { engine: Engine }): Route[] {
  const { volumeDrivers } = engine.modules;
  return [
    route('GET /volumes', 'view', ({ query }) => list(engine, query)),
    route('POST /volumes/create', 'engine', (request) => create(engine, request)),
    route('POST /volumes/prune', 'engine', (request) => prune(engine, request)),
    route('GET /volumes/{name}', 'view', async ({ ref }) =>
      json(volumeView(await volumeDrivers.inspect(ref))),
    ),
    route('DELETE /volumes/{name}', 'engine', async ({ ref, query }) => {
      await volumeDrivers.remove(ref, boolQuery(query, 'force'));
      return emptyReply();
    }),
  ];
}

export function volumeView(volume: VolumeInfo): Record<string, unknown> {
  return {
    CreatedAt: volume.createdAt,
    Driver: volume.driver,
    Labels: volume.labels,
    Mountpoint: volume.mountpoint,
    Name: volume.name,
    Options: volume.options,
    Scope: volume.scope,
    ...(volume.status && { Status: volume.status }),
  };
}

async function list(engine: Engine, query: URLSearchParams): Promise<Reply> {
  const filters = parseFilters(query, ['dangling', 'driver', 'label', 'name']);
  const { volumes, warnings } = await engine.modules.volumeDrivers.list();
  const named = await selectByRegExp(volumes, filters, 'name', ({ name }) => [name]);
  const chosen = named.filter((volume) => isChosen(engine, volume, filters));
  return json({ Volumes: chosen.map(volumeView), Warnings: warnings.length > 0 ? warnings : null });
}

function isChosen({ modules: { volumes } }: Engine, record: VolumeInfo, filters: Filters): boolean {
  const dangling = flagFilter(filters, 'dangling');
  return (
    matchesFilter(filters, 'driver', (value) => value === record.driver) &&
    (dangling === undefined || dangling === (volumes.users(record.name).length === 0)) &&
    matchesLabels(filters, record.labels)
  );
}

interface CreateBody {
  readonly Name?: string;
  readonly Driver?: string;
  readonly DriverOpts?: Readonly<Record<string, string>> | null;
  readonly Labels?: Readonly<Record<string, string>> | null;
  readonly ClusterVolumeSpec?: object | null;
}

async function create(engine: Engine, request: ApiRequest): Promise<Reply> {
  const body = hasBody(request.headers) ? checkedBody(await request.json<CreateBody>(), VOLUME) : {};
  request.note({ object: body.Name ?? '' });
  if (body.ClusterVolumeSpec)
    throw new ShoalError('NOT_IMPLEMENTED', 'ClusterVolumeSpec: cluster volumes are not implemented');
  const volume = await engine.modules.volumeDrivers.create({
    name: body.Name ?? '',
    driver: body.Driver ?? '',
    options: body.DriverOpts ?? null,
    labels: body.Labels ?? null,
  });
  return json(volumeView(volume), 201);
}

/** As in Docker, volumes of plugins are kept. Since API 1.42 only anonymous volumes are removed, unless the filter `all` is set. */
async function prune(engine: Engine, { query, version }: ApiRequest): Promise<Reply> {
  const filters = parseFilters(query, ['all', 'label', 'label!']);
  const { volumes } = engine.modules;
  const all = version.minor < 42 || (flagFilter(filters, 'all') ?? false);
  const { names, bytes } = await volumes.prune(
    (record) =>
      (all || volumes.isAnonymous(record)) &&
      matchesLabels(filters, record.labels) &&
      lacksLabels(filters, record.labels),
  );
  return json({ VolumesDeleted: names, SpaceReclaimed: bytes });
}
