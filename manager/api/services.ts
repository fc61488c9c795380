import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import { decodeBody, objectField, textField, textListField } from '#proto/api/specs/fields.ts';
import { serviceSpec } from '#proto/api/specs/service-spec.ts';
import { invalid } from '#proto/base/errors.ts';
import { registryAuth } from '#proto/http/registry-auth.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, emptyReply, json, type Reply } from '#proto/http/types.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import type { PinRequest } from '../control/image-pin.ts';
import { findService } from '../control/lookup.ts';
import type { AuthSource } from '../control/registry-auth.ts';
import type { ServiceRequestOpts } from '../control/services.ts';
import type { OneOffCommand } from '../orchestrator/one-offs/spec.ts';
import { withoutLaterFields } from './convert/gates.ts';
import { withDroppedSettings } from './convert/own-settings.ts';
import { type Handlers, versionQuery } from './handlers.ts';
import type { ManagerApiModules } from './manager.ts';
import { inspectService, listServices } from './service-reads.ts';

export function serviceRoutes({ reads, writes }: Handlers): Route[] {
  return [
    route('GET /services', 'view', reads(listServices)),
    route('POST /services/create', 'deploy', writes(create)),
    route('GET /services/{id}', 'view', reads(inspectService)),
    route('POST /services/{id}/update', 'deploy', writes(update)),
    route('DELETE /services/{id}', 'deploy', writes(remove)),
    implement('POST /shoal/services/{id}/rebalance', writes(rebalance)),
    implement('POST /shoal/services/{id}/run', writes(run)),
  ];
}

async function create({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const spec = await specOf(request);
  request.note({ object: spec.name });
  const { id, warnings } = await control.services.create(spec, askedBy(request));
  return json({ ID: id, Warnings: shownWarnings(warnings) }, 201);
}

async function update({ control, store }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const id = request.ref;
  const version = versionQuery(request, 'service');
  const authFrom = authFromQuery(request.query.get('registryAuthFrom') ?? '');
  if (isRollback(request.query.get('rollback') ?? '')) {
    await control.rollouts.rollBack(id, version);
    return json({ Warnings: null });
  }
  const by = { ...askedBy(request), authFrom, isAlone: isServiceUpdate(request) };
  const given = await specOf(request);
  const stored = findService(store.view(), id).spec;
  const { spec, kept } = withDroppedSettings(given, stored, request.headers['user-agent']);
  const warnings = await control.services.update(id, version, spec, by);
  // The user of `docker stack deploy` expects the file to tell everything that the service has.
  const ofKept = kept.length === 0 || by.isAlone ? [] : [keptWarning(spec.name, kept)];
  return json({ Warnings: shownWarnings([...warnings, ...ofKept]) });
}

function keptWarning(service: string, fields: readonly string[]): string {
  return `service ${service} keeps ${fields.join(', ')}, which docker's client does not know: to change that, use "shoal service update" or "shoal deploy"`;
}

async function remove({ control }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  await control.services.remove(request.ref);
  return emptyReply(200);
}

async function rebalance(
  { control }: ManagerApiModules,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/services/{id}/rebalance'>> {
  await control.rollouts.rebalance(request.ref);
  return emptyReply(200);
}

const oneOffCommand = objectField<OneOffCommand, BodyOf<'POST /shoal/services/{id}/run'>>({
  entrypoint: ['Entrypoint', textListField],
  args: ['Args', textListField],
  env: ['Env', textListField],
  user: ['User', textField],
  dir: ['Dir', textField],
});

async function run(
  { control }: ManagerApiModules,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/services/{id}/run'>> {
  const command = decodeBody(oneOffCommand, await request.json<unknown>());
  const { id, warnings } = await control.services.createOneOff(request.ref, command);
  return json({ ID: id, Warnings: shownWarnings(warnings) }, 201);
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
 * Derives from a request how to pin its image. `resolveImage` is Shoal's own parameter. `rollback=none` identifies `docker
 * service update` of version 29, which resolves no tags, not even for `--image`.
 */
function pinRequestOf({ query, forwardedBy: via, version, caller }: ApiRequest): PinRequest {
  const request = { caller, ...(via !== undefined && { via }) };
  if (query.has('resolveImage'))
    return { ...request, image: boolQuery(query, 'resolveImage') ? 'named' : 'unpinned' };
  if (query.get('rollback') === 'none') return { ...request, image: 'untold' };
  return { ...request, clientWarns: version.minor >= CLIENTS_RESOLVE_SINCE_MINOR };
}

/** Whether a request has a parameter that `service update` of docker or shoal sends, and `docker stack deploy` does not. */
function isServiceUpdate({ query }: ApiRequest): boolean {
  return (
    Boolean(query.get('registryAuthFrom') || query.get('resolveImage')) || query.get('rollback') === 'none'
  );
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
