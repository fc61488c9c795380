import { NS_PER_MS } from '#proto/base/duration.ts';
import { invalid, refused, ShoalError } from '#proto/base/errors.ts';
import { LIMITS } from '#proto/base/limits.ts';
import type { Mutex } from '#proto/base/mutex.ts';
import { parseException } from '#proto/types/access/exceptions.ts';
import { projectOf, projectOfName } from '#proto/types/access/owners.ts';
import type { Project, Quota } from '#proto/types/access/project.ts';
import { DEFAULT_PROJECT, type Rights } from '#proto/types/access/rights.ts';
import type { Stored } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { checkProjectPolicy } from '../../orchestrator/policy/grants.ts';
import { isEmpty } from '../../orchestrator/volumes/records.ts';
import { hostsOverlap, parseHost, parsePorts, portsOverlap } from '../../projects/addresses.ts';
import { type Adopted, adopt } from '../../projects/adoption.ts';
import { ROW_KINDS } from '../../projects/names.ts';
import type { Change } from '../../store/changes.ts';
import { withoutStoredFields } from '../../store/unstored.ts';
import type { Store, StoreView } from '../../store/view.ts';

export type ProjectSettings = Omit<Project, keyof Stored>;

export interface ProjectLists {
  readonly hosts?: readonly string[];
  readonly ports?: readonly string[];
  readonly exceptions?: readonly string[];
}

/** What is absent stays as it is. A quota of 0 removes the limit. */
export interface ProjectChange extends Adopted, ProjectLists, Quota {
  readonly remove?: ProjectLists;
  readonly hasFixedStacks?: boolean;
  /** The empty text removes it. */
  readonly previewDomain?: string;
  /** 0 removes the limit. */
  readonly lifetimeNsMax?: number;
}

export interface ProjectsModules {
  readonly store: Pick<Store, 'view' | 'draft' | 'update'>;
  /** The mutex of guarded writes. */
  readonly mutex: Mutex;
}

/** It is also a part of the names of images. */
const PROJECT_NAME = /^(?=.{1,40}$)[a-z0-9]+(-+[a-z0-9]+)*$/;
const PROJECTS_MAX = 1_000;
const LIST_ITEMS_MAX = 500;
/** No container starts with less, so a smaller quota is a number without its unit. */
const MEMORY_BYTES_MIN = LIMITS.containerMemoryBytesMin;

const PARSERS = { hosts: parseHost, ports: parsePorts, exceptions: parseException };

/** Returns a project. The default project exists without a row. Throws NOT_FOUND. */
export function findProject({ projects }: StoreView, name: string): ProjectSettings {
  const row = projects.get(name);
  if (row !== undefined) return withoutStoredFields(row);
  if (name === DEFAULT_PROJECT) return emptyProject(name);
  throw projectNotFound(name);
}

export function projectNotFound(name: string): ShoalError {
  return new ShoalError('NOT_FOUND', `project ${name} not found`);
}

function emptyProject(id: string): ProjectSettings {
  return { id, hosts: [], ports: [], exceptions: [], quota: {} };
}

/** Creates, changes and removes projects. On an error nothing is changed. */
export class Projects {
  readonly #modules: ProjectsModules;

  constructor(modules: ProjectsModules) {
    this.#modules = modules;
  }

  /** A project that is created with stacks may deploy no others, unless the change says so. */
  create(name: string, change: ProjectChange): Promise<void> {
    return this.#write({ ...(change.stacks && { hasFixedStacks: true }), ...change }, ({ projects }) => {
      if (!PROJECT_NAME.test(name))
        throw invalid(
          `invalid project name ${JSON.stringify(name.slice(0, 100))}: expected at most 40 lowercase letters and digits, with "-" between them`,
        );
      if (name === DEFAULT_PROJECT || projects.get(name) !== undefined)
        throw new ShoalError(
          'CONFLICT',
          `project ${name} already exists: change it with "shoal project update ${name}"`,
        );
      if (projects.size >= PROJECTS_MAX)
        throw invalid(`a cluster can have ${PROJECTS_MAX} projects: remove one`);
      return emptyProject(name);
    });
  }

  update(name: string, change: ProjectChange): Promise<void> {
    return this.#write(change, (view) => findProject(view, name));
  }

  /** Throws FAILED_PRECONDITION while the project has objects, or a grant names it. `removeImages` gets the state without it. */
  remove(name: string, removeImages: (after: StoreView) => Promise<void>): Promise<void> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const view = store.view();
      if (findProject(view, name).id === DEFAULT_PROJECT)
        throw invalid('the default project cannot be removed');
      refuseRemoval(
        name,
        objectsOf(view, name),
        `remove them, or move them with "shoal project update ${DEFAULT_PROJECT}"`,
      );
      refuseRemoval(name, holdersOf(view, name), 'take their roles in it away');
      // Only the rows of removed volumes are left, which tell clients how the removal has ended.
      refuseRemoval(
        name,
        volumesOf(view, name).map(({ id }) => `the record of the removed volume ${id}`),
        'wait a minute, and try again',
      );
      const owners = [...view.owners.all()].filter(({ project }) => project === name);
      // Their specs would pass to the default project.
      const deployments = [...view.deployments.all()].filter(
        ({ stack }) => projectOfName(view, 'stack', stack) === name,
      );
      const changes: Change[] = [
        ...deployments.map(({ id }): Change => ({ kind: 'delete', table: 'deployment', id })),
        ...owners.map(({ id }): Change => ({ kind: 'delete', table: 'owner', id })),
        { kind: 'delete', table: 'project', id: name },
      ];
      const after = store.draft();
      after.apply(...changes);
      await removeImages(after);
      await store.update({ changes });
    });
  }

  #write(change: ProjectChange, find: (view: StoreView) => ProjectSettings): Promise<void> {
    const { store, mutex } = this.#modules;
    return mutex.run(async () => {
      const draft = store.draft();
      const project = changed(find(draft), change);
      refuseOverlaps(draft, project);
      refuseAddressOfLogins(draft, change);
      const put: Change = { kind: 'putProject', project };
      draft.apply(put);
      checkProjectPolicy(draft, project.id);
      await store.update({ changes: [put, ...adopt(draft, project.id, change)] });
    });
  }
}

function changed(project: ProjectSettings, change: ProjectChange): ProjectSettings {
  const listOf = (key: keyof ProjectLists): string[] => {
    const [added = [], removed = []] = [change[key], change.remove?.[key]].map((items) =>
      items?.map(PARSERS[key]),
    );
    const missing = removed.find((item) => !project[key].includes(item));
    if (missing !== undefined)
      throw invalid(
        `project ${project.id} does not have ${missing}: it has ${project[key].join(', ') || `no ${key}`}`,
      );
    const items = [...new Set([...project[key].filter((item) => !removed.includes(item)), ...added])];
    if (items.length > LIST_ITEMS_MAX)
      throw invalid(`a project can have ${LIST_ITEMS_MAX} ${key}: remove some`);
    return items.sort();
  };
  if (change.memoryBytes && change.memoryBytes < MEMORY_BYTES_MIN)
    throw invalid(
      `invalid quota of ${change.memoryBytes} bytes of memory: expected at least 6 MiB. Give a unit, as in 16g`,
    );
  const limits = (['nanoCpus', 'memoryBytes', 'replicas'] as const).map(
    (key) => [key, change[key] ?? project.quota[key]] as const,
  );
  const previews = previewSettingsOf(project, change);
  return {
    id: project.id,
    ...previews,
    hosts: [
      ...new Set([...listOf('hosts'), ...(previews.previewDomain ? [`*.${previews.previewDomain}`] : [])]),
    ].sort(),
    ports: listOf('ports'),
    exceptions: listOf('exceptions'),
    quota: Object.fromEntries(limits.filter(([, limit]) => limit)),
    ...((change.hasFixedStacks ?? project.hasFixedStacks) && { hasFixedStacks: true }),
  };
}

function previewSettingsOf(
  project: ProjectSettings,
  { previewDomain = project.previewDomain, lifetimeNsMax }: ProjectChange,
): Pick<Project, 'previewDomain' | 'lifetimeMsMax'> {
  const lifetimeMsMax =
    lifetimeNsMax === undefined ? project.lifetimeMsMax : Math.ceil(lifetimeNsMax / NS_PER_MS);
  return {
    ...(previewDomain && { previewDomain: parseHost(previewDomain).replace(/^\*\./, '') }),
    ...(lifetimeMsMax && { lifetimeMsMax }),
  };
}

function refuseOverlaps({ projects }: StoreView, project: ProjectSettings): void {
  for (const other of [...projects.all()].filter(({ id }) => id !== project.id))
    for (const [key, overlap] of [
      ['hosts', hostsOverlap],
      ['ports', portsOverlap],
    ] as const)
      for (const own of project[key]) {
        const theirs = other[key].find((each) => overlap(own, each));
        if (theirs !== undefined)
          throw new ShoalError(
            'CONFLICT',
            `${own} overlaps ${theirs} of project ${other.id}: take that away first`,
          );
      }
}

/** No service could use it. A range or a wildcard that includes it is still of use. */
function refuseAddressOfLogins({ accessPorts }: StoreView, { hosts = [], ports = [] }: ProjectLists): void {
  const logins = accessPorts.first();
  if (!logins?.isEnabled) return;
  const taken = [String(logins.port), ...logins.hosts.map((host) => host.toLowerCase())];
  const wanted = [...ports.map(parsePorts), ...hosts.map(parseHost)].find((each) => taken.includes(each));
  if (wanted !== undefined)
    throw new ShoalError(
      'CONFLICT',
      `the managers serve logins and the console at ${wanted}: choose another, or move them with "shoal access enable"`,
    );
}

function volumesOf(view: StoreView, project: string): Volume[] {
  return [...view.volumes.all()].filter(({ id }) => projectOfName(view, 'volume', id) === project);
}

function objectsOf(view: StoreView, project: string): string[] {
  const isOwn = (stack: string): boolean => projectOfName(view, 'stack', stack) === project;
  return [
    ...ROW_KINDS.flatMap((kind) =>
      [...view[`${kind}s`].all()]
        .filter((row) => projectOf(view, kind, row) === project)
        .map(({ spec }) => `${kind} ${spec.name}`),
    ),
    ...volumesOf(view, project)
      .filter((volume) => !isEmpty(volume))
      .map(({ id }) => `volume ${id}`),
    ...[...view.stacks.all()].filter(({ id }) => isOwn(id)).map(({ id }) => `stack ${id}`),
    ...[...view.deployments.unfinished.all()]
      .filter(({ stack }) => isOwn(stack))
      .map(({ stack }) => `a deployment of stack ${stack}`),
  ];
}

/** A later project of the same name would give them its objects or alerts. */
function holdersOf(view: StoreView, project: string): string[] {
  const names = (rights: Rights | undefined): boolean =>
    rights?.grants.some((grant) => grant.project === project) ?? false;
  const groups = [...view.ssoProviders.all()].flatMap((provider) => provider.groups);
  return [
    ...[...view.users.all()].filter(({ rights }) => names(rights)).map(({ id }) => `user ${id}`),
    ...[...view.credentials.all()]
      .filter(({ rights }) => names(rights))
      .map(({ kind, name }) => `${kind} ${name}`),
    ...[...view.trustRules.all()].filter(({ rights }) => names(rights)).map(({ id }) => `trust rule ${id}`),
    ...groups.filter(({ rights }) => names(rights)).map(({ group }) => `group ${group}`),
    ...[...view.services.all()]
      .filter(({ spec }) => settingsOf(spec).apiProjects?.includes(project))
      .map(({ spec }) => `the socket of service ${spec.name}`),
    ...[...view.alertReceivers.all()]
      .filter(({ projects }) => projects.includes(project))
      .map(({ id }) => `alert receiver ${id}`),
  ];
}

const NAMED_MAX = 5;

function refuseRemoval(project: string, users: readonly string[], remedy: string): void {
  if (users.length === 0) return;
  const more = users.length > NAMED_MAX ? ` and ${users.length - NAMED_MAX} more` : '';
  throw refused(`project ${project} still has ${users.slice(0, NAMED_MAX).join(', ')}${more}: ${remedy}`);
}
