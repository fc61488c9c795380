import { withShortDigests } from '#proto/base/text.ts';
import type { ServicePlan, TaskPlan } from '../../orchestrator/plan-difference.ts';
import type { FieldChange, StackPlanView } from '../deployments/json.ts';
import type { RoutePlan } from '../ingress/json.ts';
import { INCOMPLETE, objectLine, taskLine, volumeLine } from './plan-lines.ts';

/** A line names at most this many nodes and counts the rest. */
const NODES_NAMED_MAX = 5;
/** This label of `docker stack` only repeats the image. */
export const IMAGE_LABEL_FIELD = 'Labels.com.docker.stack.image';

/** Returns a line for each object, service, field, route and volume that changes. */
export function changeLines(plan: StackPlanView): string[] {
  const { Objects, Services, Volumes = [], Routes = [], Complete, Jobs } = plan;
  const listed = new Set(Services.map(({ Name }) => Name));
  const lines = [
    ...Objects.map(objectLine),
    ...Services.flatMap((service) => serviceLines(service, plan)),
    ...Jobs.filter((name) => !listed.has(name)).map((name) => `job ${name}: run`),
    ...Routes.filter(({ Action }) => Action !== 'none').map(routeLine),
    ...Volumes.map(volumeLine),
    ...(plan.Places ?? []),
    ...(Complete ? [] : [INCOMPLETE]),
  ];
  return lines.length > 0 ? lines : ['no setting changes; the deployment waits until all services run'];
}

function routeLine({ Address, Service, Action, From }: RoutePlan): string {
  return `route ${Address}: ${From === undefined ? `${Action} (${Service})` : `move from ${From} to ${Service}`}`;
}

function serviceLines({ Name, Action, Tasks }: ServicePlan, { Fields, Jobs }: StackPlanView): string[] {
  const fields = (Fields[Name] ?? []).filter(({ Field }) => Field !== IMAGE_LABEL_FIELD).flatMap(fieldLines);
  const waiting = Tasks.filter(({ Reason }) => Reason !== undefined).map(taskLine);
  if (Jobs.includes(Name)) return [`job ${Name}: run`, ...fields, ...waiting];
  const action = Action === 'none' ? 'same settings' : Action;
  const placed = Map.groupBy(
    Tasks.filter(({ Reason }) => Reason === undefined),
    (task) => task.Action,
  );
  const tasks = [...placed].map(([kind, group]) => tasksText(kind, group));
  if (Action === 'update' && Tasks.length === 0) tasks.push('no task restarts');
  return [`service ${Name}: ${[action, ...tasks].join(', ')}`, ...fields, ...waiting];
}

const TASK_VERBS: Readonly<Record<TaskPlan['Action'], string>> = {
  create: 'start',
  start: 'start',
  replace: 'replace',
  move: 'move',
  remove: 'stop',
};

/** Returns a text such as `replace 3 tasks on m1 w1`. */
function tasksText(action: TaskPlan['Action'], tasks: readonly TaskPlan[]): string {
  const nodes = [...new Set(tasks.flatMap(({ From, To }) => To ?? From ?? []))].sort();
  const count = tasks.length === 1 ? '1 task' : `${tasks.length} tasks`;
  const where = nodes.length > NODES_NAMED_MAX ? `${nodes.length} nodes` : nodes.join(', ');
  return `${TASK_VERBS[action]} ${count}${where === '' ? '' : ` (${where})`}`;
}

function fieldLines({ Field, Removed, Added }: FieldChange): string[] {
  const name = Field.replace(/^TaskTemplate\.(ContainerSpec\.)?/, '');
  const line = (sign: string, value: string): string =>
    `  ${sign} ${name}: ${withShortDigests(value).replaceAll('\n', '\\n')}`;
  return [...Removed.map((value) => line('-', value)), ...Added.map((value) => line('+', value))];
}
