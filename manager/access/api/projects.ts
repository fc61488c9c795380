import type { AmountsView, ProjectView } from '#proto/api/projects.ts';
import type { BodyOf } from '#proto/api/routes.ts';
import { type Answer, implement } from '#proto/api/routes.ts';
import {
  decodeBody,
  givenBooleanField,
  givenCountField,
  givenTextField,
  objectField,
  textField,
  textListField,
} from '#proto/api/specs/fields.ts';
import { NS_PER_MS } from '#proto/base/duration.ts';
import { messageOf } from '#proto/base/errors.ts';
import { ADMINISTRATOR, mayTake } from '#proto/http/access.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, emptyReply, json } from '#proto/http/types.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { Quota } from '#proto/types/access/project.ts';
import { DEFAULT_PROJECT } from '#proto/types/access/rights.ts';
import type { Handlers } from '../../api/handlers.ts';
import { projectPolicyWarnings } from '../../orchestrator/policy/grants.ts';
import { refuseViolations } from '../../orchestrator/policy/violations.ts';
import { whyReadOnly } from '../../projects/judge.ts';
import type { RowKind } from '../../projects/names.ts';
import { specsIn, stacksIn } from '../../projects/names.ts';
import { quotaWarnings, usageOf } from '../../projects/quota.ts';
import type { StoreView } from '../../store/view.ts';
import { findProject, type ProjectChange, type ProjectLists, projectNotFound } from '../projects/projects.ts';
import type { AccessManager } from './manager.ts';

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
    previewDomain: ['PreviewDomain', givenTextField],
    lifetimeNsMax: ['LongestExpiry', givenCountField],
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
      writes(async ({ control, removeProjectImages }, { ref: project }) => {
        await control.projects.remove(project, (after) => removeProjectImages({ project, after }));
        return emptyReply();
      }),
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

function projectViews(view: StoreView, names: readonly string[]): ProjectView[] {
  const rowsOf = (kind: RowKind) =>
    byProject(view[`${kind}s`].byPrefix('').map((row) => [row.spec.name, projectOf(view, kind, row)]));
  const [services, networks, secrets, configs] = [
    rowsOf('service'),
    rowsOf('network'),
    rowsOf('secret'),
    rowsOf('config'),
  ];
  const stacks = byProject([...stacksIn(view)]);
  const volumes = byProject(
    Array.from(view.volumes.all(), ({ id }) => [id, projectOfName(view, 'volume', id)]),
  );
  const specs = Map.groupBy(specsIn(view), ({ project }) => project);
  return names.map((name) => {
    const {
      hosts,
      ports,
      exceptions,
      quota,
      hasFixedStacks = false,
      previewDomain,
      lifetimeMsMax,
    } = findProject(view, name);
    return {
      Name: name,
      Stacks: stacks(name),
      FixedStacks: hasFixedStacks,
      Services: services(name),
      Networks: networks(name),
      Secrets: secrets(name),
      Configs: configs(name),
      Volumes: volumes(name),
      Hosts: hosts,
      Ports: ports,
      Exceptions: exceptions,
      ...(previewDomain && { PreviewDomain: previewDomain }),
      ...(lifetimeMsMax && { LongestExpiry: lifetimeMsMax * NS_PER_MS }),
      Quota: amountsView(quota),
      Usage: amountsView(usageOf(view, specs.get(name)?.map(({ spec }) => spec) ?? [])),
    };
  });
}

/** Returns a function that gives the sorted names of one project. */
function byProject(
  names: readonly (readonly [name: string, project: string])[],
): (project: string) => string[] {
  const groups = Map.groupBy(names, ([, project]) => project);
  return (project) => (groups.get(project) ?? []).map(([name]) => name).sort();
}

function amountsView({ nanoCpus, memoryBytes, replicas }: Quota): AmountsView {
  return {
    ...(nanoCpus !== undefined && { NanoCPUs: nanoCpus }),
    ...(memoryBytes !== undefined && { MemoryBytes: memoryBytes }),
    ...(replicas !== undefined && { Replicas: replicas }),
  };
}

const WARNINGS_MAX = 20;

/** Returns what an administrator should know after a change: risks, and the services that the project's deployers cannot change. */
function projectWarnings(view: StoreView, project: string): string[] {
  const specs = view.services
    .byPrefix('')
    .filter((service) => projectOf(view, 'service', service) === project)
    .map(({ spec }) => spec);
  const ofServices = specs.flatMap((spec) => {
    try {
      const violations = whyReadOnly({ view, project, caller: ADMINISTRATOR }, spec);
      refuseViolations(project, `service ${spec.name} is read-only for deployers`, violations);
      return [];
    } catch (error) {
      return messageOf(error);
    }
  });
  return [
    ...projectPolicyWarnings(view, project),
    ...quotaWarnings(view, project, specs),
    ...ofServices.slice(0, WARNINGS_MAX),
  ];
}
