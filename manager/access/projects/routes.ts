import type { ProjectView } from '#proto/api/projects.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import {
  decodeBody,
  givenBooleanField,
  givenCountField,
  objectField,
  textField,
  textListField,
} from '#proto/api/specs/fields.ts';
import { mayTake } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { StoreView } from '../../store/view.ts';
import type { AccessManager } from '../control.ts';
import { type ProjectChange, type ProjectLists, projectNotFound } from './projects.ts';
import { projectViews, projectWarnings } from './view.ts';

const LISTS = {
  hosts: ['Hosts', textListField],
  ports: ['Ports', textListField],
  exceptions: ['Exceptions', textListField],
} as const;

const projectChange = objectField<ProjectChange & { readonly name?: string }, BodyOf<'POST /shoal/projects'>>(
  {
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
  },
);

export function projectRoutes({ reads, writes }: Handlers<AccessManager>): Route[] {
  return [
    implement(
      'GET /shoal/projects',
      reads((view, request) => json(projectViews(view, namesFor(view, request)))),
    ),
    implement('GET /shoal/projects/{name}', reads(inspect)),
    implement('POST /shoal/projects', writes(create)),
    implement('POST /shoal/projects/{name}/update', writes(update)),
    implement(
      'DELETE /shoal/projects/{name}',
      writes(({ control }, { ref }) => control.projects.remove(ref).then(() => emptyReply())),
    ),
  ];
}

function namesFor({ projects }: StoreView, { caller }: ApiRequest): string[] {
  const names = new Set([DEFAULT_PROJECT, ...Array.from(projects.all(), ({ id }) => id)]);
  return [...names].filter((name) => mayTake(caller, 'view', name)).sort();
}

function inspect(view: StoreView, request: ApiRequest): Answer<'GET /shoal/projects/{name}'> {
  if (!namesFor(view, request).includes(request.ref)) throw projectNotFound(request.ref);
  return json(projectViews(view, [request.ref])[0] as ProjectView);
}

async function create(
  { control, store }: AccessManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/projects'>> {
  const { name = '', ...change } = decodeBody(projectChange, await request.json<unknown>());
  await control.projects.create(name, change);
  request.note({ object: name, project: name });
  return json({ Warnings: projectWarnings(store.view(), name) }, 201);
}

async function update(
  { control, store }: AccessManager,
  request: ApiRequest,
): Promise<Answer<'POST /shoal/projects/{name}/update'>> {
  await control.projects.update(request.ref, decodeBody(projectChange, await request.json<unknown>()));
  return json({ Warnings: projectWarnings(store.view(), request.ref) });
}
