import { matchesFilter, matchesLabels, parseFilters } from '#proto/http/filters.ts';
import { emptyReply, json, type Route } from '#proto/http/types.ts';
import type { SecretOrConfig } from '#proto/types/objects.ts';
import { findSecretOrConfig } from '../control/lookup.ts';
import { decodeBody } from './convert/fields.ts';
import {
  type SecretOrConfigKind,
  secretOrConfigSpec,
  secretOrConfigView,
} from './convert/secret-or-config.ts';
import { type Handlers, pathParam, versionQuery } from './handlers.ts';

/** The routes of secrets and configs, which differ only in their names and in whether the API returns the data. */
export function secretAndConfigRoutes(handlers: Handlers): Route[] {
  return [
    ...routesOf(handlers, 'secret', ['id', 'label', 'name', 'names']),
    ...routesOf(handlers, 'config', ['id', 'label', 'name', 'names']),
  ];
}

function routesOf({ reads, writes }: Handlers, kind: SecretOrConfigKind, keys: readonly string[]): Route[] {
  const list = reads((view, { query }) => {
    const filters = parseFilters(query, keys);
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
    json(secretOrConfigView(kind, findSecretOrConfig(view, kind, pathParam(request, 'id')))),
  );
  const create = writes(async ({ control }, request) => {
    const spec = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    return json({ ID: await control[`${kind}s`].create(spec) }, 201);
  });
  const update = writes(async ({ control }, request) => {
    const version = versionQuery(request, kind);
    const spec = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    await control[`${kind}s`].update(pathParam(request, 'id'), version, spec);
    return emptyReply(200);
  });
  const remove = writes(async ({ control }, request) => {
    await control[`${kind}s`].remove(pathParam(request, 'id'));
    return emptyReply();
  });
  const rotate = writes(async ({ control }, request) => {
    const { data } = decodeBody(secretOrConfigSpec, await request.json<unknown>());
    const { id, services } = await control[`${kind}s`].rotate(pathParam(request, 'id'), data);
    return json({ ID: id, Services: services });
  });
  return [
    { method: 'GET', path: `/${kind}s`, handle: list },
    { method: 'POST', path: `/${kind}s/create`, handle: create },
    { method: 'GET', path: `/${kind}s/{id}`, handle: inspect },
    { method: 'POST', path: `/${kind}s/{id}/update`, handle: update },
    // Not in Docker's API.
    { method: 'POST', path: `/${kind}s/{id}/rotate`, handle: rotate },
    { method: 'DELETE', path: `/${kind}s/{id}`, handle: remove },
  ];
}
