import type {
  ClusterSummary,
  LoadSummary,
  NodeSummary,
  ProblemSummary,
  ServiceSummary,
  TaskSummary,
} from '#proto/api/live-page.ts';
import type { ProblemView, ServiceStatusView } from '#proto/api/observing.ts';
import { assert } from '#proto/base/assert.ts';
import { conditionsOf, conditionText } from '#proto/types/conditions.ts';
import type { NodeId, ServiceId } from '#proto/types/ids.ts';
import type { Node, Task } from '#proto/types/objects.ts';
import { isAskedToStop, isTerminal, TaskState, taskStateName } from '#proto/types/states.ts';
import { currentUpdateOf } from '../../orchestrator/service-state.ts';
import type { StoreView } from '../../store/view.ts';
import { findProblems } from '../status/problems/find.ts';
import { statusView } from '../status/view.ts';

/** Tasks shown individually on each node; for the rest only their number is sent. */
const TASKS_DRAWN_PER_NODE = 200;

const PROBLEMS_SHOWN = 20;

/** Returns the state that the dashboard shows. */
export function summarize(
  view: StoreView,
  leader: NodeId | undefined,
  nowMs: number,
  load?: LoadSummary,
): ClusterSummary {
  const { Problems, Services } = statusView(view, findProblems({ view, nowMs }));
  const names = new Map([...view.services.all()].map(({ id, spec }) => [id, spec.name]));
  const nodes = [...view.nodes.all()].map((node) => nodePicture(node, view, names, leader));
  return {
    version: view.version,
    leader: leader === undefined ? '' : nodeName(view.nodes.get(leader)),
    nodes: nodes.sort(byName),
    services: Services.map((status) => servicePicture(status, view)),
    problems: Problems.slice(0, PROBLEMS_SHOWN).map((problem) => problemPicture(problem, view)),
    moreProblems: Math.max(0, Problems.length - PROBLEMS_SHOWN),
    ...(load === undefined ? {} : { load }),
  };
}

function problemPicture(problem: ProblemView, view: StoreView): ProblemSummary {
  const { Key, Kind, Level, Summary, Next } = problem;
  const Cause = problem.Type === 'node' ? problem.Cause : waitingReasonOf(problem, view);
  const Effects = problem.Effects.map((effect) => ({ Key: effect.Key, Summary: effect.Summary }));
  return { Key, Kind, Level, Summary, Next, Effects, ...(Cause && { Cause }) };
}

/** Returns the scheduler's reason for a task that has no node yet. */
function waitingReasonOf({ Kind, Name }: ProblemView, { services, tasks }: StoreView): string | undefined {
  const service = Kind === 'too-few-tasks' || Kind === 'job-overdue' ? services.byName(Name) : undefined;
  const waiting =
    service &&
    tasks.lazyByService(service.id).find((each) => each.state < TaskState.Assigned && !isAskedToStop(each));
  return waiting && (waiting.task.status.error ?? waiting.task.status.message);
}

function byName(a: { readonly name: string }, b: { readonly name: string }): number {
  return a.name.localeCompare(b.name, 'en', { numeric: true });
}

function nodePicture(
  node: Node,
  view: StoreView,
  names: ReadonlyMap<string, string>,
  leader: NodeId | undefined,
): NodeSummary {
  const tasks = view.tasks.byNode(node.id).filter(({ status }) => !isTerminal(status.state));
  return {
    id: node.id,
    name: nodeName(node),
    role: node.role,
    leader: node.id === leader,
    state: node.status.state,
    availability: node.spec.availability,
    conditions: conditionsOf(node).map(conditionText),
    tasks: tasks
      .slice(0, TASKS_DRAWN_PER_NODE)
      .map((task) => taskPicture(task, view, names))
      .sort(byName),
    more: Math.max(0, tasks.length - TASKS_DRAWN_PER_NODE),
  };
}

function nodeName(node: Node | undefined): string {
  return node?.description?.hostname ?? node?.id.slice(0, 12) ?? '';
}

function taskPicture(task: Task, view: StoreView, names: ReadonlyMap<string, string>): TaskSummary {
  return {
    id: task.id,
    name: `${names.get(task.serviceId) ?? task.serviceId}${task.slot === 0 ? '' : `.${task.slot}`}`,
    serviceId: task.serviceId,
    state: taskStateName(task.status.state),
    leaving: isAskedToStop(task),
    current: view.services.get(task.serviceId)?.specVersion === task.specVersion,
  };
}

function servicePicture(status: ServiceStatusView, view: StoreView): ServiceSummary {
  const service = view.services.get(status.ID as ServiceId);
  assert(service !== undefined, 'the status is of the same view');
  const update = currentUpdateOf(service);
  return {
    id: service.id,
    name: service.spec.name,
    image: service.spec.task.container.image.split('@')[0] ?? '',
    health: status.Health,
    wanted: status.DesiredTasks,
    running: status.RunningTasks,
    ports: (service.endpoint?.ports ?? []).map(
      ({ publishedPort, targetPort, protocol }) => `${publishedPort}→${targetPort}/${protocol}`,
    ),
    ...(update && { update: { state: update.state, message: update.message } }),
  };
}
