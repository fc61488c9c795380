import { isOfProject, projectNameOf } from '#proto/types/access/project-id.ts';
import { ALL_PROJECTS } from '#proto/types/access/rights.ts';
import type { LogRights, TaskSelection } from '#proto/types/log-search.ts';
import { STACK_LABEL } from '#proto/types/stacks.ts';
import type { ContainerSpec } from '../../containers/record.ts';
import { EARLIEST, msOfStamp, type Stamp } from './stamps.ts';

type TaskSpec = Pick<ContainerSpec, 'config' | 'extras'>;

/** What is recorded with the output of a task. */
export interface LoggedTask {
  readonly id: string;
  /** `SERVICE.SLOT.ID`, or `SERVICE.NODE.ID`. */
  readonly name: string;
  readonly serviceId: string;
  readonly service: string;
  readonly nodeId: string;
  readonly stack?: string;
  /** Absent if a release before 0.4.0 has created the container. */
  readonly project?: string;
  /** Absent for the default project, and if a release before 0.7.0 has created the container. */
  readonly projectId?: string;
}

/** A task whose container exists. */
export interface PresentTask {
  readonly task: LoggedTask;
  /** Path of the container's newest log file. */
  readonly path: string;
  readonly isRunning: boolean;
}

/** Returns undefined for a container that is no task. */
export function presentTaskOf(
  { spec, hasProcess }: { readonly spec: TaskSpec; readonly hasProcess: boolean },
  path: string,
): PresentTask | undefined {
  const task = loggedTaskOf(spec);
  return task && { task, path, isRunning: hasProcess };
}

export function loggedTaskOf({ config, extras }: TaskSpec): LoggedTask | undefined {
  const label = (name: string): string => config.Labels?.[`com.docker.swarm.${name}`] ?? '';
  // The id becomes part of a file name.
  if (extras === undefined || !/^[a-z0-9]+$/i.test(label('task.id'))) return undefined;
  const stack = config.Labels?.[STACK_LABEL];
  return {
    id: label('task.id'),
    name: label('task.name'),
    serviceId: label('service.id'),
    service: label('service.name'),
    nodeId: label('node.id'),
    ...(extras.origin ?? (stack === undefined ? {} : { stack })),
  };
}

/** Returns the key of a service's share of the disk. A service that is created again continues its share. */
export function shareOf({ project = '', service }: LoggedTask): string {
  return `${project}/${service}`;
}

/** `first` is the time of the task's first line, which is known once the task is stored. */
export type TaskFilter = (task: LoggedTask, first?: Stamp) => boolean;

export function taskFilter({ names, rights }: TaskSelection): TaskFilter {
  const mayRead = rights ? readableBy(rights) : () => true;
  return (task, first) =>
    (names.length === 0 || names.some((name) => isNamed(task, name))) && mayRead(task, first);
}

/** The Docker CLI shortens ids to this length. */
const SHORT_ID_CHARS = 12;

function isNamed(task: LoggedTask, name: string): boolean {
  const isId = (id: string): boolean => id === name || (name.length >= SHORT_ID_CHARS && id.startsWith(name));
  const slot = task.name.slice(0, task.name.lastIndexOf('.'));
  return (
    [task.service, task.stack, slot].includes(name) ||
    isId(task.id) ||
    isId(task.serviceId) ||
    (name.startsWith(`${slot}.`) && task.name.startsWith(name))
  );
}

function readableBy({ nodeId, projects, projectIds = [], ...services }: LogRights): TaskFilter {
  const [allowed, denied] = [new Set(services.allowedServices), new Set(services.deniedServices)];
  const ids = new Map(projectIds.map((id) => [projectNameOf(id), id]));
  return ({ serviceId, project = ALL_PROJECTS, projectId = project, ...task }, first = EARLIEST) => {
    if (allowed.has(serviceId)) return true;
    if (denied.has(serviceId) || task.nodeId !== nodeId) return false;
    if (projects.includes(ALL_PROJECTS)) return true;
    const id = ids.get(project);
    return projects.includes(project) && (id === undefined || isOfProject(id, projectId, msOfStamp(first)));
  };
}
