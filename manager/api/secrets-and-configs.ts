import { implement } from '#proto/api/routes.ts';
import { decodeBody } from '#proto/api/specs/fields.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { mayTake } from '#proto/http/access.ts';
import { matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { findSecretOrConfig } from '../control/lookup.ts';
import type { SecretOrConfigKind } from '../orchestrator/secret-versions.ts';
import { secretOrConfigSpec, secretOrConfigView } from './convert/secret-or-config.ts';
import { useViews } from './convert/secret-or-config-use.ts';
import { type Handlers, versionQuery } from './handlers.ts';

/** The routes of secrets and configs, which differ only in their names and in whether the API returns the data. */
export function secretAndConfigRoutes(handlers: Handlers): Route[] {
  return [...routesOf(handlers, 'secret'), ...routesOf(handlers, 'config')];
}

/** Returns the caller as if it had logged in for the project that the query names. */
function callerInProject({ caller, query }: ApiRequest): Caller {
  const project = query.get('project');
  if (!project) throw invalid('project is missing: expected its name, such as project=shop');
  if (mayTake(caller, 'deploy', project)) return { ...caller, project };
  throw new ShoalError(
    'FORBIDDEN',
    `${caller.name} lacks the right "deploy" in project ${project}: an administrator can grant the role deployer`,
  );
}

function routesOf({ reads, writes }: Handlers, kind: SecretOrConfigKind): Route[] {
  const list = reads((view, { query }) => {
    const filters = parseFilters(query, ['id', 'label', 'name', 'names']);
    const fitsAll = ({ id, spec }: SecretOrConfig): boolean =>
      matchesFilter(filters, 'id', (value) => id.startsWith(value)) &&
      matchesFilter(filters, 'name', (value) => spec.name.startsWith(value)) &&
      matchesFilter(filters, 'names', (value) => spec.name === value) &&
      matchesLabels(filters, spec.labels);
    return json(
      [...view[`${kind}s`].all()].filter(fitsAll).map((object) => secretOrConfigView(kind, object)),
    );
  });
  const inspect = reads((view, request) =>
    json(secretOrConfigView(kind, findSecretOrConfig(view, kind, request.ref))),
  );
  const create = writes(async ({ control }, request) => {
    const spec = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    request.note({ object: spec.name });
    return json({ ID: await control[`${kind}s`].create(spec) }, 201);
  });
  const createInProject = writes(async ({ control }, request) => {
    const spec = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    request.note({ object: spec.name });
    const inProject = control.for({ caller: callerInProject(request), action: request.action });
    return json({ ID: await inProject[`${kind}s`].create(spec) }, 201);
  });
  const update = writes(async ({ control }, request) => {
    const version = versionQuery(request, kind);
    const spec = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    await control[`${kind}s`].update(request.ref, version, spec);
    return emptyReply(200);
  });
  const remove = writes(async ({ control }, request) => {
    await control[`${kind}s`].remove(request.ref);
    return emptyReply();
  });
  const rotate = writes(async ({ control }, request) => {
    const { data } = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    const { id, services, warnings } = await control[`${kind}s`].rotate(request.ref, data);
    return json({ ID: id, Services: services, ...(warnings.length > 0 && { Warnings: warnings }) });
  });
  return [
    route(`GET /${kind}s`, 'view', list),
    route(`POST /${kind}s/create`, 'deploy', create),
    route(`GET /${kind}s/{id}`, 'view', inspect),
    route(`POST /${kind}s/{id}/update`, 'deploy', update),
    implement(`POST /${kind}s/{id}/rotate`, rotate),
    implement(
      `GET /shoal/${kind}s`,
      reads((view) => json(useViews(view, kind))),
    ),
    implement(`POST /shoal/${kind}s`, createInProject),
    route(`DELETE /${kind}s/{id}`, 'deploy', remove),
  ];
}
