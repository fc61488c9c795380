import { projectOfName } from '#proto/types/access/owners.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import type { Problem, ProblemKind } from '#proto/types/problem.ts';
import { historyOf } from '../../../deployments/history/history.ts';
import { isRelease } from '../../../deployments/history/release.ts';
import { isEndOfTask } from '../../../orchestrator/rollout/causes.ts';
import { isAutomaticRollback, stoppingVerdictOf } from '../../../orchestrator/rollout/verdicts.ts';
import { currentUpdateOf, isPaused } from '../../../orchestrator/service-state.ts';
import { isBeingDeployed, servicesOfStack } from '../../../orchestrator/stacks.ts';
import type { StoreView } from '../../../store/view.ts';
import { FAILURE_SHOWN_MS, type ProblemContext, serviceSubject } from './context.ts';
import { hasDataTrouble } from './data-trouble.ts';
import { taskText } from './slots.ts';

/** Returns a problem for each stack whose last deployment has failed. It lasts until the stack is changed successfully. */
export function deploymentProblems(context: ProblemContext): Problem[] {
  const stacks = new Set([...context.view.deployments.all()].map(({ stack }) => stack));
  return [...stacks].flatMap((stack) => {
    const rows = context.view.deployments.byStack(stack);
    const last = rows.findLast(({ status }) => status.result !== undefined && status.result !== 'replaced');
    return last && isStillFailed(context, last) ? deploymentProblem(context, last) : [];
  });
}

function isStillFailed({ view, nowMs }: ProblemContext, { stack, status }: Deployment): boolean {
  const { result, endedAtMs = 0 } = status;
  if ((result !== 'rolled-back' && result !== 'failed') || nowMs - endedAtMs > FAILURE_SHOWN_MS) return false;
  const isChangedSince = (service: Service): boolean =>
    (view.revision(service.id, service.specVersion)?.createdAtMs ?? 0) > endedAtMs &&
    !isBeingDeployed(view, service);
  const services = servicesOfStack(view, stack);
  // A first deployment that fails leaves no services. Otherwise a user has removed them.
  return services.length === 0 ? !hasEverRun(view, stack) : !services.some(isChangedSince);
}

function hasEverRun({ deployments }: StoreView, stack: string): boolean {
  return deployments
    .byStack(stack)
    .some(({ number, status }, at) => status.result === 'succeeded' || (at === 0 && number > 1));
}

function deploymentProblem({ view }: ProblemContext, { id, stack, number, status }: Deployment): Problem {
  const { result, failure, goingBackError, endedAtMs } = status;
  const end = result === 'failed' ? 'has failed, and could not be rolled back' : 'was rolled back';
  return {
    ...{ key: `deployment/${id}`, kind: 'rolled-back', level: result === 'failed' ? 'error' : 'warning' },
    subject: { type: 'stack', name: stack, stack, project: projectOfName(view, 'stack', stack) },
    summary: `stack ${stack}: deployment ${number} ${end}`,
    cause: [failure?.message ?? [], goingBackError ?? []].flat().join('; '),
    next: `shoal stack status ${stack}`,
    ...(endedAtMs !== undefined && { sinceMs: endedAtMs }),
  };
}

/** Returns the problem of a service whose update is paused, or was rolled back without a user asking for it. */
export function updateProblemOf({ view, nowMs }: ProblemContext, service: Service): Problem | undefined {
  const update = currentUpdateOf(service);
  if (update === undefined || isBeingDeployed(view, service)) return undefined;
  const isRolledBack =
    update.state.startsWith('rollback') &&
    nowMs - update.startedAtMs < FAILURE_SHOWN_MS &&
    isAutomaticRollback(view, service);
  if (!isRolledBack && !isPaused(service)) return undefined;
  const { name } = service.spec;
  return {
    ...{ key: `update/${service.id}/${service.specVersion}`, kind: 'rolled-back', level: 'warning' },
    subject: serviceSubject(view, service),
    summary: `service ${name}: its update ${isPaused(service) ? 'is paused' : 'was rolled back'}`,
    cause: failureOf(view, service) ?? update.message,
    next: `shoal service history ${name}`,
    sinceMs: update.startedAtMs,
  };
}

/** Returns the cause in the verdict; for a task that has ended, with its node. */
function failureOf(view: StoreView, service: Service): string | undefined {
  const cause = stoppingVerdictOf(view, service)?.cause;
  const task = cause?.task && isEndOfTask(cause) ? view.tasks.get(cause.task.id) : undefined;
  return task ? taskText({ view, service }, task) : cause?.message;
}

/** Faults that a new version can cause, and that may take a while to show. */
const BLAMED_KINDS: readonly ProblemKind[] = [
  'crash-loop',
  'unhealthy',
  'server-errors',
  'too-few-tasks',
  'job-failed',
];
const SOON_MS = 15 * 60_000;

/** Returns a problem with the stack's last deployment, if it began during that or soon after, and the stack can go back. */
export function withDeployment(
  { view, nowMs, requests }: ProblemContext,
  service: Service,
  problem: Problem,
): Problem {
  const { kind, causedBy, subject, cause } = problem;
  const { stack } = subject;
  if (stack === undefined || causedBy !== undefined || !BLAMED_KINDS.includes(kind)) return problem;
  const failingForMs = kind === 'server-errors' ? requests?.recentOf(service.id)?.failingForMs : undefined;
  const sinceMs = failingForMs === undefined ? problem.sinceMs : nowMs - failingForMs;
  const [last, ...earlier] =
    sinceMs === undefined
      ? []
      : historyOf(view, stack)
          .filter((entry) => isRelease(view, stack, entry))
          .toReversed();
  if (last?.result !== 'succeeded' || last.stored?.spec.restores !== undefined || sinceMs === undefined)
    return problem;
  const isSoon = sinceMs >= last.createdAtMs && sinceMs <= last.endedAtMs + SOON_MS;
  if (!isSoon || !earlier.some(({ isGood }) => isGood)) return problem;
  if (hasDataTrouble({ view, nowMs }, stack, last.endedAtMs)) return problem;
  const hint = `it began soon after deployment ${last.number}, which "shoal stack rollback ${stack}" undoes`;
  return { ...problem, cause: `${cause}; ${hint}`, deployment: last.number };
}
