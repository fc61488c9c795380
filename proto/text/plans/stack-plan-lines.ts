import type { RoutePlan } from '../../api/ingress.ts';
import type { ServicePlan, TaskPlan } from '../../api/plans.ts';
import type { FieldChange, PortPlan, StackPlanView, StackRemovalView } from '../../api/stacks.ts';
import { humanSize } from '../../base/bytes.ts';
import { formatDurationOrDays } from '../../base/duration.ts';
import { withShortDigests } from '../../base/text.ts';
import { withoutBackupLine } from '../volumes.ts';
import { inFileWords } from './file-words.ts';
import { INCOMPLETE, objectLine, taskLines, volumeLine } from './plan-lines.ts';

/** A line names at most this many nodes and counts the rest. */
const NODES_NAMED_MAX = 5;
/** This label of `docker stack` only repeats the image. */
export const IMAGE_LABEL_FIELD = 'Labels.com.docker.stack.image';

/** Returns a line for each object, service, field, route, port and volume that changes. */
export function changeLines(plan: StackPlanView): string[] {
  const { Objects, Services, Volumes = [], Routes = [], Ports = [], Complete, Jobs } = plan;
  const listed = new Set(Services.map(({ Name }) => Name));
  const lines = [
    ...(plan.Backups ? [`backup first: ${plan.Backups.join(', ') || 'no volume has data yet'}`] : []),
    ...Objects.map(objectLine),
    ...Services.flatMap((service) => serviceLines(service, plan)),
    ...Jobs.filter((name) => !listed.has(name)).map((name) => `job ${name}: run`),
    ...rolesLine(plan.Roles ?? {}),
    ...Routes.filter(({ Action }) => Action !== 'none').map(routeLine),
    ...Ports.filter(({ Action }) => Action !== 'none').map(portLine),
    ...Volumes.map((volume) => volumeLine(volume)),
    ...(plan.Places ?? []),
    ...(plan.WithoutBackup ? [withoutBackupLine(plan.WithoutBackup)] : []),
    ...(Complete ? [] : [INCOMPLETE]),
  ];
  return [
    ...(lines.length > 0 ? lines : ['no setting changes; the deployment waits until all services run']),
    ...(plan.Expires === undefined ? [] : [expiryLine(plan.Expires)]),
  ];
}

export function expiryLine(nanoseconds: number): string {
  if (nanoseconds === 0) return 'the stack no longer expires';
  return `the stack expires in ${formatDurationOrDays(nanoseconds / 1e6)}, with its volumes, unless it is deployed again`;
}

function rolesLine(roles: NonNullable<StackPlanView['Roles']>): string[] {
  const groups = Map.groupBy(Object.keys(roles), (name) => roles[name]);
  const parts = [...groups].map(
    ([role, names]) => `${role}${names.length > 1 ? 's' : ''} ${names.join(', ')}`,
  );
  return parts.length === 0 ? [] : [`roles: ${parts.sort().join('; ')}`];
}

function routeLine({ Address, Service, Action, From }: RoutePlan): string {
  return `route ${Address}: ${From === undefined ? `${Action} (${Service})` : `move from ${From} to ${Service}`}`;
}

function portLine(plan: PortPlan): string {
  const { Service, Mode, Network, Protocol, PublishedPort, TargetPort = 0, Count = 1, AllowFrom } = plan;
  if (Mode === 'network') return `all ports of ${Service}: open in the network ${Network}`;
  const range = (first: number): string => (Count > 1 ? `${first}-${first + Count - 1}` : `${first}`);
  const name = PublishedPort ? `port ${range(PublishedPort)}/${Protocol}` : `a free ${Protocol} port`;
  const listed = AllowFrom?.length ? `only ${AllowFrom.join(', ')}` : 'no client';
  const nodes = Mode === 'host' ? 'the nodes of its tasks' : 'every node';
  return `${name}: open on ${nodes} (${Service}:${range(TargetPort)}); ${AllowFrom ? listed : 'everyone'} may connect`;
}

function serviceLines({ Name, Action, Tasks }: ServicePlan, plan: StackPlanView): string[] {
  const { Stack, Fields, Jobs, Interrupted = [] } = plan;
  const changes = (Fields[Name] ?? []).filter(({ Field }) => Field !== IMAGE_LABEL_FIELD);
  const fields = changes.flatMap((change) => inFileWords(change, Stack)).flatMap(fieldLines);
  const waiting = taskLines(Tasks.filter(({ Reason }) => Reason !== undefined));
  if (Jobs.includes(Name)) return [`job ${Name}: run`, ...fields, ...waiting];
  const action = Action === 'none' ? 'same settings' : Action;
  const placed = Map.groupBy(
    Tasks.filter(({ Reason }) => Reason === undefined),
    (task) => task.Action,
  );
  const isPlacedAnew = changes.some(({ Field }) => Field.startsWith('TaskTemplate.Placement.'));
  const tasks = [...placed].map(([kind, group]) => tasksText(kind, group, isPlacedAnew));
  const gap = Interrupted.includes(Name) ? [interruptionLine(Tasks)] : [];
  if (Action === 'update' && Tasks.length === 0) tasks.push('no task restarts');
  return [`service ${Name}: ${[action, ...tasks].join(', ')}`, ...gap, ...fields, ...waiting];
}

function interruptionLine(tasks: readonly TaskPlan[]): string {
  const stopping = tasks.filter(({ From }) => From !== undefined).length;
  const which = stopping > 1 ? 'all its tasks stop' : 'its only task stops';
  return `  ${which} first: the service is unavailable until a new one is ready`;
}

const TASK_VERBS: Readonly<Record<TaskPlan['Action'], string>> = {
  create: 'start',
  start: 'start',
  replace: 'replace',
  move: 'move',
  remove: 'stop',
};

/**
 * Returns a text such as `replace 3 tasks (m1, w1)`, with the nodes that the tasks have now. The nodes of their successors are
 * named only if the tasks must move: otherwise the choice depends on the order and the load during the deployment.
 */
function tasksText(action: TaskPlan['Action'], tasks: readonly TaskPlan[], isPlacedAnew: boolean): string {
  const [from, to] = [nodesText(tasks.map(({ From }) => From)), nodesText(tasks.map(({ To }) => To))];
  const moves = (action === 'move' || isPlacedAnew) && from !== '' && to !== '' && from !== to;
  const where = moves ? `from ${from} to ${to}` : from || to;
  const count = tasks.length === 1 ? '1 task' : `${tasks.length} tasks`;
  return `${TASK_VERBS[action]} ${count}${where === '' ? '' : ` (${where})`}`;
}

function nodesText(names: readonly (string | undefined)[]): string {
  const nodes = [...new Set(names.filter((name) => name !== undefined))].sort();
  return nodes.length > NODES_NAMED_MAX ? `${nodes.length} nodes` : nodes.join(', ');
}

function fieldLines({ Field, Removed, Added }: FieldChange): string[] {
  const line = (sign: string, value: string): string =>
    `  ${sign} ${Field}: ${withShortDigests(value).replaceAll('\n', '\\n')}`;
  return [...Removed.map((value) => line('-', value)), ...Added.map((value) => line('+', value))];
}

export function removalLines({ Objects, Kept }: StackRemovalView, sizeText = humanSize): string[] {
  const lines = [
    ...Objects.map(
      ({ Kind, Name, SizeBytes = 0, Reason }) =>
        `${Kind} ${Name}: ${Kind === 'volume' ? `DELETE its data (${sizeText(SizeBytes)})` : 'remove'}${Reason ? `; ${Reason}` : ''}`,
    ),
    ...Kept.map(({ Kind, Name, Reason }) => `${Kind} ${Name}: keep; ${Reason}`),
  ];
  return lines.length > 0 ? lines : ['only its history is left'];
}
