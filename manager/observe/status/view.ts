import type {
  DeploymentSummaryView,
  NodeStatusView,
  ProblemView,
  ServiceStatusView,
  StatusView,
} from '#proto/api/observing.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Node, Service } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { timestamp } from '../../api/convert/time.ts';
import { allDriftOf } from '../../deployments/history/drift.ts';
import { healthOf } from '../../orchestrator/explain/service-health.ts';
import { taskCounts } from '../../orchestrator/explain/task-counts.ts';
import { drainStateOf } from '../../orchestrator/nodes/drain.ts';
import { stackOf } from '../../orchestrator/stacks.ts';
import { lacksBackup, unsavedHostFolders } from '../../orchestrator/volumes/recovery.ts';
import type { StoreView } from '../../store/view.ts';

/** Returns the state of the cluster. `problems` are in the order of `findProblems`. */
export function statusView(view: StoreView, problems: readonly Problem[]): StatusView {
  const byCause = Map.groupBy(problems, ({ causedBy }) => causedBy);
  const ofServices = Map.groupBy(problems, ({ subject }) => subject.type === 'service' && subject.name);
  const services = [...view.services.all()].filter(({ pendingDelete }) => !pendingDelete);
  const WithoutBackup = [
    ...[...view.volumes.all()].filter((volume) => lacksBackup(view, volume)).map(({ id }) => `volume ${id}`),
    ...unsavedHostFolders(services),
  ];
  const Drift = allDriftOf(view);
  return {
    ...(WithoutBackup.length > 0 && { WithoutBackup }),
    ...(Drift.length > 0 && { Drift }),
    Level: problems[0]?.level ?? 'ok',
    Problems: (byCause.get(undefined) ?? []).map((each) => problemView(each, byCause.get(each.key))),
    Deployments: [...view.deployments.unfinished.all()].map(deploymentView),
    Nodes: [...view.nodes.all()].map((node) => nodeView(view, node)).sort(byName),
    Services: services.map((each) => serviceView(view, each, ofServices.get(each.spec.name))).sort(byName),
  };
}

const NAMES = new Intl.Collator('en', { numeric: true });

function byName(a: { readonly Name: string }, b: { readonly Name: string }): number {
  return NAMES.compare(a.Name, b.Name);
}

function problemView(problem: Problem, effects: readonly Problem[] = []): ProblemView {
  const { key, kind, level, subject, summary, cause, next, sinceMs } = problem;
  return {
    ...{ Key: key, Kind: kind, Level: level, Type: subject.type, Name: subject.name },
    ...(subject.project !== undefined && { Project: subject.project }),
    ...(subject.stack !== undefined && { Stack: subject.stack }),
    ...{ Summary: summary, Cause: cause, Next: next },
    ...(sinceMs !== undefined && { Since: timestamp(sinceMs) }),
    ...(problem.deployment !== undefined && { Deployment: problem.deployment }),
    Effects: effects.map((effect) => problemView(effect)),
  };
}

function deploymentView({ stack, number, status }: Deployment): DeploymentSummaryView {
  return { Stack: stack, Number: number, Stage: status.stage, Since: timestamp(status.stageSinceMs) };
}

export function nodeView(view: StoreView, node: Node): NodeStatusView {
  const { id, description, role, manager, status, spec } = node;
  const Drain = drainStateOf(view, node);
  const Reboot = isRebooting(node) ? 'running' : description?.needsReboot && 'needed';
  return {
    ID: id,
    Name: description?.hostname || id,
    Role: manager?.leader ? 'leader' : manager === undefined && spec.role === 'worker' ? 'worker' : role,
    State: status.state,
    Availability: spec.availability,
    ...(Drain && { Drain }),
    ...(Reboot && { Reboot }),
  };
}

function serviceView(
  view: StoreView,
  service: Service,
  problems: readonly Problem[] = [],
): ServiceStatusView {
  const counts = taskCounts(view, view.nodes, service);
  const stack = stackOf(service);
  return {
    ID: service.id,
    Name: service.spec.name,
    ...(stack !== undefined && { Stack: stack }),
    Project: projectOf(view, 'service', service),
    Health: healthOf(view, service, counts, problems),
    RunningTasks: counts.running,
    DesiredTasks: counts.desired,
  };
}
