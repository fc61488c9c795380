import type { DeploymentStatusView, FailureView } from '#proto/api/stacks.ts';
import type { Clock } from '#proto/base/clock.ts';
import { invalid, ShoalError } from '#proto/base/errors.ts';
import { WakeSignal } from '#proto/base/wake.ts';
import type { Deployment, DeploymentFailure } from '#proto/types/deployment.ts';
import { deriveId } from '#proto/types/ids.ts';
import { timestamp } from '../../api/convert/time.ts';
import type { Store, StoreView } from '../../store/view.ts';
import { restoreCommandOf } from '../plan/backups.ts';
import { progressOf } from '../plan/progress.ts';
import { stoppedFieldOf } from './stops.ts';
import { taskWarningsOf } from './task-warnings.ts';

/** Short enough that a client soon notices a manager that has lost its leader. */
const WAIT_MS_MAX = 10_000;
/** In a busy cluster every write wakes a waiting request. After a check that found no change, it pauses this long. */
const PAUSE_MS = 20;

/** Returns a deployment by its number, or the newest for `last`. Throws NOT_FOUND. */
export function findDeployment({ deployments }: StoreView, stack: string, ref: string): Deployment {
  if (ref !== 'last' && !/^[1-9]\d{0,8}$/.test(ref))
    throw invalid(`invalid deployment ${JSON.stringify(ref)}: expected a number from 1, or "last"`);
  const all = deployments.byStack(stack);
  const found = ref === 'last' ? all.at(-1) : all.find(({ number }) => number === Number(ref));
  if (found !== undefined) return found;
  const known = all.map(({ number }) => number).join(', ');
  throw new ShoalError(
    'NOT_FOUND',
    all.length === 0
      ? `stack ${stack} has no deployment that "shoal deploy" has made`
      : `stack ${stack} has no record of deployment ${ref}: it has ${known}`,
  );
}

function statusView(view: StoreView, deployment: Deployment): DeploymentStatusView {
  const { stack, number, spec, status, createdAtMs } = deployment;
  const { summary, services, jobsRun, wentBack, removedAgain, kept } = progressOf(view, deployment);
  const warnings = status.result === undefined ? [] : taskWarningsOf(view, deployment);
  const RestoreCommand = restoreCommandOf(deployment);
  const shown = {
    Stack: stack,
    Deployment: number,
    Stage: status.stage,
    ...(status.result !== undefined && { Result: status.result }),
    Summary: summary,
    CreatedAt: timestamp(createdAtMs),
    ...(status.endedAtMs !== undefined && { EndedAt: timestamp(status.endedAtMs) }),
    ...(spec.message !== undefined && { Message: spec.message }),
    ...(spec.gitCommit !== undefined && { GitCommit: spec.gitCommit }),
    ...(spec.imagesFrom !== undefined && { ImagesFrom: spec.imagesFrom }),
    Services: services.map(({ name, phase, ready, desired, detail }) => ({
      Name: name,
      Step: phase,
      Ready: ready,
      Desired: desired,
      ...(detail !== undefined && { Detail: detail }),
    })),
    ...(status.failure && { Failure: failureView(status.failure) }),
    JobsRun: jobsRun,
    ...(RestoreCommand && { RestoreCommand }),
    WentBack: wentBack,
    ...(removedAgain.length > 0 && { RemovedAgain: removedAgain }),
    ...(kept.length > 0 && { Kept: kept }),
    ...stoppedFieldOf(view, deployment),
    ...(status.unjudged && { Unjudged: status.unjudged }),
    ...(status.goingBackError !== undefined && { RollbackError: status.goingBackError }),
    ...(warnings.length > 0 && { Warnings: warnings }),
  };
  return { ...shown, Tag: deriveId(JSON.stringify(shown)) };
}

function failureView({ message, service, task }: DeploymentFailure): FailureView {
  return {
    Message: message,
    ...(service !== undefined && { Service: service }),
    ...(task && { Task: task.name }),
    ...(task?.node !== undefined && { Node: task.node }),
    ...(task?.exitCode !== undefined && { ExitCode: task.exitCode }),
  };
}

interface WaitModules {
  readonly store: Pick<Store, 'view' | 'subscribe'>;
  readonly clock: Pick<Clock, 'timer' | 'sleep' | 'monotonicMs'>;
}

/** Returns the status of a deployment as soon as its tag is another one, or when the time to wait is over. */
export async function nextStatus(
  { store, clock }: WaitModules,
  { stack, number }: Deployment,
  tag: string | null,
  signal: AbortSignal,
): Promise<DeploymentStatusView> {
  const untilMs = clock.monotonicMs() + WAIT_MS_MAX;
  const wake = new WakeSignal();
  using cleanup = new DisposableStack();
  cleanup.defer(store.subscribe(() => wake.up()));
  for (let checks = 0; ; checks++) {
    const view = store.view();
    const status = statusView(view, findDeployment(view, stack, String(number)));
    if (status.Tag !== tag || clock.monotonicMs() >= untilMs) return status;
    if (checks > 0) await clock.sleep(PAUSE_MS, signal);
    await wake.within(Math.max(0, untilMs - clock.monotonicMs()), clock, signal);
  }
}
