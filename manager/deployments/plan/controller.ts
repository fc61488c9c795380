import { memoize } from '#proto/base/memoize.ts';
import type {
  Deployment,
  DeploymentSpec,
  DeploymentStage,
  DeploymentStatus,
} from '#proto/types/deployment.ts';
import { sameValue } from '#proto/types/same-value.ts';
import type { Controller, Plan, Scope } from '../../orchestrator/controller.ts';
import { EMPTY_PLAN, indivisible, joinPlans, waitUntil } from '../../orchestrator/plans.ts';
import { keptDeployments, servicesOfStack, stackOf } from '../../orchestrator/stacks.ts';
import type { Change } from '../../store/changes.ts';
import type { Draft, StoreView } from '../../store/view.ts';
import { awaitBackups } from './backups.ts';
import { withDirectories } from './directories.ts';
import { restore } from './going-back.ts';
import { awaitImages, awaitRemoval, begin, update } from './going-forward.ts';
import { awaitOldVersions } from './old-versions.ts';
import { awaitedSteps } from './spared.ts';
import { endedStatus, finish, type Transition, type TransitionInput, withStatus } from './transition.ts';

type Context = Omit<TransitionInput, 'view' | 'deployment'>;

/**
 * Carries out the deployments of stacks, one at a time for each stack. It writes the specs of services, and the other
 * controllers replace their tasks. Each transition is one transaction that includes the deployment's status, so that a new leader
 * continues where the last one stopped.
 */
export const deploymentController: Controller = {
  name: 'deployments',
  plan(view, context) {
    if (view.deployments.size === 0) return EMPTY_PLAN;
    return joinPlans(stacksInScope(view, context.scope).map((stack) => planStack(view, stack, context)));
  },
};

/** Returns the stacks in scope, and those of the services in scope that have an unfinished deployment. */
function stacksInScope({ deployments, services }: StoreView, scope: Scope): string[] {
  const deploying = new Set([...deployments.unfinished.all()].map(({ stack }) => stack));
  const ofServices =
    deploying.size === 0 ? [] : [...scope.services].flatMap((id) => services.get(id) ?? []).map(stackOf);
  return [...scope.stacks.union(deploying.intersection(new Set(ofServices)))].sort();
}

export function planStack(view: StoreView, stack: string, context: Context): Plan {
  const unfinished = view.deployments.unfinishedOf(stack);
  const [first] = unfinished;
  if (first === undefined) return trimHistory(view, stack, context.nowMs);
  // A spec can change only once in a transaction. The commit of the draft's change queues the stack again.
  if (servicesOfStack(view, stack).some(({ specVersion }) => specVersion > view.version)) return EMPTY_PLAN;
  const aborted = unfinished.find((each) => each !== first && each.status.abortRequested);
  const successor = unfinished.findLast((each) => each !== first && each.spec.replaces);
  const input = { ...context, view, deployment: aborted ?? first };
  if (aborted !== undefined || successor === undefined)
    return planOf(input.deployment, nextTransition(input));
  // A deployment that removes services has nothing left to replace.
  if (first.status.stage === 'removing') return planOf(first, finish(input, 'succeeded'));
  const untilMs = Math.max(
    ...awaitedSteps(view, first, successor.status.stageSinceMs).map((step) => step.untilMs),
  );
  // The first deployment continues meanwhile, so that a service that fails is still rolled back.
  if (untilMs > context.nowMs) return joinPlans([planOf(first, nextTransition(input)), waitUntil(untilMs)]);
  return replace(unfinished.slice(0, unfinished.indexOf(successor)), successor, context.nowMs);
}

/** Returns the changes with which the deployment that a draft has just got begins, and applies them to the draft. */
export function changesToBegin(draft: Draft, stack: string, nowMs: number): Change[] {
  const all: Change[] = [];
  for (;;) {
    // Only the leader's loop has nodes write files, so that is left to it.
    const { changes } = planStack(draft, stack, { nowMs: Math.floor(nowMs), fileWrites: new Map() });
    if (changes.length === 0) return all;
    draft.apply(...changes);
    all.push(...changes);
  }
}

const STAGES: Readonly<Record<DeploymentStage, (input: TransitionInput) => Transition>> = {
  waiting: begin,
  fetching: awaitImages,
  'backing-up': awaitBackups,
  updating: update,
  observing: update,
  removing: awaitRemoval,
  'going-back': awaitOldVersions,
};

/** Returns the next transition. It passes the stages that have nothing to change or to wait for. */
function nextTransition(input: TransitionInput): Transition {
  const { stage, abortRequested, failure } = input.deployment.status;
  const mustGoBack =
    (abortRequested === true || failure !== undefined) && stage !== 'going-back' && stage !== 'removing';
  const transition = withDirectories(input, mustGoBack ? restore(input) : STAGES[stage](input));
  const { status, changes = [] } = transition;
  return status.stage === stage || changes.length > 0
    ? transition
    : nextTransition(withStatus(input, status));
}

function planOf(
  deployment: Deployment,
  { status, changes = [], requeueAtMs = Number.POSITIVE_INFINITY }: Transition,
): Plan {
  const own = sameValue(status, deployment.status) ? [] : [setStatus(deployment, status)];
  return joinPlans([indivisible([...changes, ...own]), waitUntil(requeueAtMs)]);
}

/** Ends deployments in favour of a later one, which inherits what they have changed: if it fails, all of that goes back. */
function replace(replaced: readonly Deployment[], successor: Deployment, nowMs: number): Plan {
  const changed = replaced
    .flatMap(({ status }) => status.changed)
    .filter(({ action, isLeft }) => action !== 'restart' && !isLeft)
    .map((entry) => ({ ...entry, isPending: true }));
  const { backedUpAtMs, movedPorts, files, filesBefore } = replaced[0]?.status ?? {};
  return indivisible([
    ...replaced.map((each) => setStatus(each, endedStatus(each.status, 'replaced', nowMs))),
    setStatus(successor, {
      ...successor.status,
      changed,
      ...(backedUpAtMs && { backedUpAtMs }),
      ...(movedPorts && { movedPorts }),
      ...(files && filesBefore && { files, filesBefore }),
    }),
  ]);
}

function setStatus({ id }: Deployment, status: DeploymentStatus): Change {
  return { kind: 'setDeploymentStatus', deploymentId: id, status };
}

/** Limits on the deployments of one stack. Those that a rollback can restore stay in any case. */
const ROWS_MAX = 20;
const BYTES_MAX = 2 * 1024 * 1024;
/** How long a stack without services shows its last deployments, such as a first one that has failed. */
const WITHOUT_SERVICES_MS = 24 * 3_600_000;

const bytesOf = memoize(
  new WeakMap<DeploymentSpec, number>(),
  (spec: DeploymentSpec) => JSON.stringify(spec).length,
);

/** Removes the oldest deployments of a stack that has no unfinished one. */
function trimHistory(view: StoreView, stack: string, nowMs: number): Plan {
  const rows = view.deployments.byStack(stack);
  const changes = excess(rows, keptDeployments(view, stack)).map(drop);
  if (rows.length === 0 || changes.length > 0 || servicesOfStack(view, stack).length > 0) return { changes };
  const expiresAtMs = Math.max(...rows.map(({ status }) => status.endedAtMs ?? 0)) + WITHOUT_SERVICES_MS;
  return expiresAtMs > nowMs ? waitUntil(expiresAtMs) : { changes: rows.map(drop) };
}

function excess(rows: readonly Deployment[], kept: readonly Deployment[]): Deployment[] {
  let bytes = 0;
  return rows.toReversed().filter((row, index) => {
    bytes += bytesOf(row.spec);
    return index > 0 && (index >= ROWS_MAX || bytes > BYTES_MAX) && !kept.includes(row);
  });
}

function drop({ id }: Deployment): Change {
  return { kind: 'delete', table: 'deployment', id };
}
