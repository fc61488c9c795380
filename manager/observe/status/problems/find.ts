import type { Service } from '#proto/types/objects.ts';
import { PROBLEM_KINDS, type Problem } from '#proto/types/problem.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import { isJob } from '#proto/types/specs.ts';
import { drainStateOf } from '../../../orchestrator/nodes/drain.ts';
import { ServiceState } from '../../../orchestrator/service-state.ts';
import { promiseOf } from '../../../orchestrator/volumes/promises/judge.ts';
import { usageCount } from '../../../orchestrator/volumes/promises/usage.ts';
import { archiveProblemOf } from './archives.ts';
import { certificateProblems } from './certificates.ts';
import type { ProblemContext } from './context.ts';
import { logProblemOf } from './database-logs.ts';
import { dnsProblems } from './dns.ts';
import { drainProblemOf } from './drains.ts';
import { dueJobProblemOf } from './due-jobs.ts';
import { exposedBackupProblems } from './exposed-backups.ts';
import { failoverProblems } from './failovers.ts';
import { firstStartProblems } from './first-starts.ts';
import { outdatedImageProblems } from './images.ts';
import { jobProblemOf } from './jobs.ts';
import { withRefusedLogin } from './logins.ts';
import { lossProblems } from './losses.ts';
import { missingBackupProblems } from './missing-backups.ts';
import { overlapProblems, staleRuleProblems } from './networks.ts';
import {
  clearTextProblemOf,
  nodeProblems,
  obstacleKeyOf,
  rebootProblemOf,
  tunnelProblemOf,
} from './nodes.ts';
import { oomProblemOf } from './oom-kills.ts';
import { pauseProblemOf } from './pauses.ts';
import { receiverProblemOf } from './receivers.ts';
import { withRestoreTests } from './restore-tests.ts';
import { restoredProblems } from './restored.ts';
import { deploymentProblems, updateProblemOf, withDeployment } from './rollbacks.ts';
import { serviceProblems } from './services.ts';
import { socketProblemOf } from './sockets.ts';
import { managersBackupProblemOf, repositoryProblems, volumeProblems } from './volumes.ts';

/**
 * Returns what is wrong now, errors first. Starts, updates and moves that go on in the usual time are no problems. `causedBy`
 * names only a problem of the result that has no `causedBy` itself, and that has the highest level of its effects.
 */
export function findProblems(context: ProblemContext): Problem[] {
  const search = problemSearch(context);
  for (let step = search.next(); ; step = search.next()) if (step.done) return step.value;
}

/** Like `findProblems`, and yields after each service, so that the caller can pause in a large cluster. */
export function* problemSearch(context: ProblemContext): Generator<undefined, Problem[]> {
  const { view } = context;
  const ofServices: Problem[] = [];
  for (const service of view.services.all()) {
    ofServices.push(...problemsOfService(context, service));
    yield;
  }
  const hasPromises = Iterator.from(view.volumes.all()).some((volume) => promiseOf(view, volume));
  const isDraining = Iterator.from(view.nodes.all()).some((node) => drainStateOf(view, node) === 'draining');
  const counted = {
    view,
    nowMs: context.nowMs,
    usage: hasPromises || isDraining ? yield* usageCount(view) : undefined,
  };
  const found = [
    ...[...view.nodes.all()].flatMap((node) => nodeProblems(counted, node)),
    ...[...view.nodes.all()].flatMap((node) => rebootProblemOf(node) ?? []),
    ...[...view.nodes.all()].flatMap((node) => drainProblemOf(counted, node) ?? []),
    ...[tunnelProblemOf(view) ?? clearTextProblemOf(view) ?? []].flat(),
    ...overlapProblems(view),
    ...staleRuleProblems(view),
    ...restoredProblems(view),
    ...firstStartProblems(view),
    ...ofServices,
    ...deploymentProblems(context),
    ...outdatedImageProblems(context),
    ...[...view.volumes.all()].flatMap((volume) => lossProblems(context, volume)),
    ...[...view.volumes.all()].flatMap((volume) => volumeProblems(counted, volume)),
    ...[...view.volumes.all()].flatMap((volume) => logProblemOf(context, volume) ?? []),
    ...(yield* failoverProblems(counted)),
    ...[managersBackupProblemOf(context) ?? []].flat(),
    ...[...view.volumes.all()].flatMap((volume) => pauseProblemOf(context, volume) ?? []),
    ...[...view.volumes.all()].flatMap((volume) => archiveProblemOf(context, volume) ?? []),
    ...missingBackupProblems(context),
    ...exposedBackupProblems(context),
    ...repositoryProblems(context),
    ...certificateProblems(context),
    ...dnsProblems(view),
    ...[...view.alertReceivers.all()].flatMap((receiver) => receiverProblemOf(receiver) ?? []),
  ];
  const planned = new Set([...view.nodes.all()].filter(isRebooting).map(obstacleKeyOf));
  return linked(withRestoreTests(context, found).filter(({ causedBy }) => !planned.has(causedBy))).sort(
    byUrgency,
  );
}

/** `shoal run` reports the failure of a one-off task itself. */
function problemsOfService(context: ProblemContext, service: Service): Problem[] {
  if (service.pendingDelete || isOneOff(service.spec)) return [];
  const state = new ServiceState(context.view, service);
  const own = isJob(service.spec.mode) ? jobProblemOf(state, context.nowMs) : serviceProblems(state, context);
  const named = [own ?? []]
    .flat()
    .map((problem) => withDeployment(context, service, withRefusedLogin(state, problem)));
  const killed = oomProblemOf(state, context.nowMs) ?? [];
  const socket = socketProblemOf(context.view, service) ?? [];
  return [
    named,
    killed,
    socket,
    dueJobProblemOf(state) ?? [],
    updateProblemOf(context, service) ?? [],
  ].flat();
}

/** A node that is drained or was removed has no problem, so its effects stand alone. */
function linked(problems: readonly Problem[]): Problem[] {
  const causes = new Set(problems.flatMap(({ key, causedBy }) => (causedBy === undefined ? key : [])));
  const grave = new Set(problems.flatMap(({ level, causedBy }) => (level === 'error' && causedBy) || []));
  return problems.map(({ causedBy, ...problem }) => ({
    ...problem,
    ...(grave.has(problem.key) && { level: 'error' as const }),
    ...(causedBy !== undefined && causes.has(causedBy) && { causedBy }),
  }));
}

function byUrgency(a: Problem, b: Problem): number {
  return (
    Number(b.level === 'error') - Number(a.level === 'error') ||
    PROBLEM_KINDS.indexOf(a.kind) - PROBLEM_KINDS.indexOf(b.kind) ||
    (a.summary < b.summary ? -1 : 1)
  );
}
