import { invalid } from '#proto/base/errors.ts';
import { yieldToEventLoop } from '#proto/base/yield-to-event-loop.ts';
import { type Filters, matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { registryAuth } from '#proto/http/registry-auth.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply } from '#proto/http/types.ts';
import { isScheduled } from '#proto/types/job-schedule.ts';
import type { Service } from '#proto/types/objects.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { PinRequest } from '../control/image-pin.ts';
import { findService } from '../control/lookup.ts';
import type { AuthSource } from '../control/registry-auth.ts';
import type { ServiceRequestOpts } from '../control/services.ts';
import type { StoreView } from '../store/view.ts';
import { decodeBody } from './convert/fields.ts';
import { withoutLaterFields } from './convert/gates.ts';
import { serviceSpec } from './convert/service-spec.ts';
import { type ServiceViewOpts, serviceView } from './convert/service-view.ts';
import { type Handlers, versionQuery } from './handlers.ts';
import type { ManagerApiModules } from './manager.ts';
import { taskCounts } from './task-counts.ts';

export function serviceRoutes({ reads, writes }: Handlers): Route[] {
  return [
    route('GET /services', 'view', reads(list)),
    route('POST /services/create', 'deploy', writes(create)),
    route('GET /services/{id}', 'view', reads(inspect)),
    route('POST /services/{id}/update', 'deploy', writes(update)),
    route('DELETE /services/{id}', 'deploy', writes(remove)),
    route(
      'POST /shoal/services/{id}/rebalance',
      'deploy',
      writes(rebalance),
      'Spreads the running tasks of a service again.',
    ),
  ];
}

/** Tasks counted before yielding to the event loop: a few milliseconds of work. */
const SLICE_TASKS = 20_000;

const KEYS = ['id', 'label', 'mode', 'name', 'runtime'];

/** API version that introduced ServiceStatus. */
const STATUS_SINCE_MINOR = 41;

async function list(view: StoreView, { query, version }: ApiRequest): Promise<Reply> {
  const filters = parseFilters(query, KEYS);
  const withCounts = boolQuery(query, 'status') && version.minor >= STATUS_SINCE_MINOR;
  const chosen = [...view.services.all()].filter((service) => isChosen(service, filters));
  const views: ReturnType<typeof serviceView>[] = [];
  let counted = 0;
  for (const service of chosen) {
    views.push(viewOf(view, service, withCounts ? { counts: taskCounts(view, service) } : {}));
    counted += withCounts ? view.tasks.serviceTaskCount(service.id) : 0;
    if (counted < SLICE_TASKS) continue;
    counted = 0;
    await yieldToEventLoop();
  }
  return json(views);
}

function isChosen({ id, spec, pendingDelete }: Service, filters: Filters): boolean {
  return (
    !pendingDelete &&
    matchesFilter(filters, 'id', (value) => id.startsWith(value)) &&
    matchesFilter(filters, 'name', (value) => spec.name.startsWith(value)) &&
    matchesFilter(filters, 'mode', (value) => spec.mode.kind === value) &&
    matchesFilter(filters, 'runtime', (value) => value === 'container' || value === '') &&
    matchesLabels(filters, spec.labels)
  );
}

function inspect(view: StoreView, request: ApiRequest): Reply {
  const insertDefaults = boolQuery(request.query, 'insertDefaults');
  return json(viewOf(view, findService(view, request.ref), { insertDefaults }));
}

function viewOf(view: StoreView, service: Service, opts: ServiceViewOpts): ReturnType<typeof serviceView> {
  const runStartedAtMs = isScheduled(service.spec)
    ? service.schedule?.runs.at(-1)?.startedAtMs
    : view.revision(service.id, service.specVersion)?.createdAtMs;
  return serviceView(service, {
    ...opts,
    networks: view.networks,
    ...(runStartedAtMs !== undefined && { runStartedAtMs }),
  });
}

async function create({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const { id, warnings } = await control.services.create(await specOf(request), askedBy(request));
  return json({ ID: id, Warnings: shownWarnings(warnings) }, 201);
}

async function update({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const id = request.ref;
  const version = versionQuery(request, 'service');
  const authFrom = authFromQuery(request.query.get('registryAuthFrom') ?? '');
  if (isRollback(request.query.get('rollback') ?? '')) {
    await control.services.rollBack(id, version);
    return json({ Warnings: null });
  }
  const by = { ...askedBy(request), authFrom };
  const warnings = await control.services.update(id, version, await specOf(request), by);
  return json({ Warnings: shownWarnings(warnings) });
}

async function remove({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  await control.services.remove(request.ref);
  return emptyReply(200);
}

async function rebalance({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  await control.services.rebalance(request.ref);
  return emptyReply(200);
}

async function specOf(request: ApiRequest): Promise<ServiceSpec> {
  const body = withoutLaterFields(await request.json<unknown>(), request.version.minor);
  return decodeBody(serviceSpec, body);
}

function askedBy(request: ApiRequest): ServiceRequestOpts {
  const auth = registryAuth(request.headers);
  return { signal: request.signal, pin: pinRequestOf(request), ...(auth && { auth }) };
}

/** Since this API version clients resolve images themselves, and print Docker's warning if they cannot. */
const CLIENTS_RESOLVE_SINCE_MINOR = 30;

/**
 * `resolveImage` is Shoal's own parameter. `docker service update` of version 29 resolves no tags, not even for
 * `--image`, and is the only client that sends `rollback=none`.
 */
function pinRequestOf({ query, forwardedBy: via, version }: ApiRequest): PinRequest {
  const request = via === undefined ? {} : { via };
  if (boolQuery(query, 'resolveImage')) return { ...request, image: 'named' };
  if (query.get('rollback') === 'none') return { ...request, image: 'untold' };
  return { ...request, clientWarns: version.minor >= CLIENTS_RESOLVE_SINCE_MINOR };
}

function shownWarnings(warnings: readonly string[]): readonly string[] | null {
  return warnings.length === 0 ? null : warnings;
}

function isRollback(option: string): boolean {
  if (option === 'previous') return true;
  if (option === '' || option === 'none') return false;
  throw invalid(`unrecognized rollback option ${option}`);
}

function authFromQuery(option: string): AuthSource {
  if (option === '' || option === 'spec') return 'spec';
  if (option === 'previous-spec') return option;
  throw invalid('unsupported registryAuthFrom value');
}
