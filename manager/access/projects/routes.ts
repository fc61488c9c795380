import { mayTake } from '#proto/http/access.ts';
import { type Route, route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json, type Reply } from '#proto/http/types.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import {
  decodeBody,
  type FieldConverters,
  givenBooleanField,
  givenCountField,
  objectField,
  textField,
  textListField,
} from '../../api/convert/fields.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ManagerApiModules } from '../../api/manager.ts';
import type { StoreView } from '../../store/view.ts';
import { type ProjectChange, type ProjectLists, projectNotFound } from './projects.ts';
import { type ChangedProjectView, projectViews, projectWarnings } from './view.ts';

const LISTS: FieldConverters<ProjectLists> = {
  hosts: ['Hosts', textListField],
  ports: ['Ports', textListField],
  exceptions: ['Exceptions', textListField],
};

const projectChange = objectField<ProjectChange & { readonly name?: string }>({
  name: ['Name', textField],
  ...LISTS,
  remove: ['Remove', objectField<ProjectLists>(LISTS)],
  stacks: ['Stacks', textListField],
  services: ['Services', textListField],
  networks: ['Networks', textListField],
  secrets: ['Secrets', textListField],
  configs: ['Configs', textListField],
  volumes: ['Volumes', textListField],
  hasFixedStacks: ['FixedStacks', givenBooleanField],
  nanoCpus: ['NanoCPUs', givenCountField],
  memoryBytes: ['MemoryBytes', givenCountField],
  replicas: ['Replicas', givenCountField],
});

export function projectRoutes({ reads, writes }: Handlers): Route[] {
  return [
    route(
      'GET /shoal/projects',
      'view',
      reads((view, request) => json(projectViews(view, namesFor(view, request)))),
      "Lists the caller's projects with their objects, grants and quotas.",
    ),
    route('GET /shoal/projects/{name}', 'view', reads(inspect), 'Returns a project.'),
    route(
      'POST /shoal/projects',
      'administer',
      writes(create),
      'Creates the project `Name`; the other fields are those of an update.',
    ),
    route(
      'POST /shoal/projects/{name}/update',
      'administer',
      writes(update),
      'Gives a project `Stacks`, `Services`, `Networks`, `Secrets`, `Configs` and `Volumes`; adds `Hosts`, `Ports` and `Exceptions`, or removes those in `Remove`; sets `FixedStacks`, `NanoCPUs`, `MemoryBytes` and `Replicas`.',
    ),
    route(
      'DELETE /shoal/projects/{name}',
      'administer',
      writes(({ control }, { ref }) => control.projects.remove(ref).then(() => emptyReply())),
      'Removes a project that has no objects, and no members.',
    ),
  ];
}

function namesFor({ projects }: StoreView, { caller }: ApiRequest): string[] {
  const names = new Set([DEFAULT_PROJECT, ...Array.from(projects.all(), ({ id }) => id)]);
  return [...names].filter((name) => mayTake(caller, 'view', name)).sort();
}

function inspect(view: StoreView, request: ApiRequest): Reply {
  if (!namesFor(view, request).includes(request.ref)) throw projectNotFound(request.ref);
  return json(projectViews(view, [request.ref])[0]);
}

async function create({ control, store }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  const { name = '', ...change } = decodeBody(projectChange, await request.json<unknown>());
  await control.projects.create(name, change);
  request.note({ object: name, project: name });
  return json({ Warnings: projectWarnings(store.view(), name) } satisfies ChangedProjectView, 201);
}

async function update({ control, store }: ManagerApiModules, request: ApiRequest): Promise<Reply> {
  await control.projects.update(request.ref, decodeBody(projectChange, await request.json<unknown>()));
  return json({ Warnings: projectWarnings(store.view(), request.ref) } satisfies ChangedProjectView);
}
