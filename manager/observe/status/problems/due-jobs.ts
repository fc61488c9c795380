import type { ServiceId } from '#proto/types/ids.ts';
import type { Problem } from '#proto/types/problem.ts';
import { awaitedSourceOf } from '../../../orchestrator/due-jobs/controller.ts';
import { awaitedRunOf, type LostRun, lostRunOf, lostRunText } from '../../../orchestrator/due-jobs/due.ts';
import { awaitedStepsOf, outlookOfHold } from '../../../orchestrator/due-jobs/holds.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import { stackOf } from '../../../orchestrator/stacks.ts';
import { serviceSubject } from './context.ts';

export function dueKey(id: ServiceId): string {
  return `due/${id}`;
}

/** Returns the problem of a job whose data lacks its run. While services wait for the job, it lasts until a run has succeeded. */
export function dueJobProblemOf(state: ServiceState): Problem | undefined {
  const { view, service } = state;
  const awaited = awaitedRunOf(state);
  const waiting = awaited ? waitingNamesOf(state) : [];
  const lost = lostRunOf(state) ?? (waiting.length > 0 ? awaited : undefined);
  if (lost === undefined) return undefined;
  const [outlook, next] = outlookOf(state, lost);
  const effect = waiting.length > 0 ? `, and ${waiting.join(', ')} cannot run without it` : '';
  return {
    ...{ key: dueKey(service.id), kind: 'job-due', sinceMs: lost.rewind.atMs, next },
    level: waiting.length > 0 ? 'error' : 'warning',
    subject: serviceSubject(view, service),
    summary: `job ${service.spec.name} is due again${effect}`,
    cause: `${lostRunText(lost)}. ${outlook}`,
  };
}

function waitingNamesOf({ view, service }: ServiceState): string[] {
  return [...view.services.all()]
    .filter(({ spec }) => awaitedStepsOf(view, spec).some(({ id }) => id === service.id))
    .map(({ spec }) => spec.name)
    .sort();
}

function outlookOf(step: ServiceState, lost: LostRun): [outlook: string, next: string] {
  const { name } = step.service.spec;
  const stack = stackOf(step.service);
  const rollback = `"shoal stack rollback ${stack}"`;
  const outlook = outlookOfHold({ step, lost });
  if (outlook === 'running') return ['It is running now', `shoal logs ${name} -n 100`];
  if (outlook === 'failed')
    return [
      `Its new run has failed: see "shoal logs ${name} -n 100". Correct the cause and deploy, or return to code that fits the data with ${rollback}`,
      `shoal deploy ${stack}`,
    ];
  if (outlook === 'undecided')
    return [`It runs with the next deployment; to keep it undone, run ${rollback}`, `shoal deploy ${stack}`];
  const awaited = awaitedSourceOf(step)?.spec.name ?? name;
  return [`It runs as soon as ${awaited} is ready`, `docker service ps ${awaited}`];
}
