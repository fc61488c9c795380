import type { Problem } from '#proto/types/problem.ts';
import { awaitedSourceOf } from '../../../orchestrator/due-jobs/controller.ts';
import { lostRunOf, lostRunText } from '../../../orchestrator/due-jobs/due.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import { stackOf } from '../../../orchestrator/stacks.ts';
import { serviceSubject } from './context.ts';

/** Returns the problem of a job whose data lacks its run, so that the stack's code may not fit its data. */
export function dueJobProblemOf(state: ServiceState): Problem | undefined {
  const lost = lostRunOf(state);
  if (lost === undefined) return undefined;
  const { view, service } = state;
  const stack = stackOf(service);
  const awaited = (awaitedSourceOf(state) ?? service).spec.name;
  const [outlook, next] = lost.isRepeatedAtOnce
    ? [`It runs as soon as ${awaited} is ready`, `docker service ps ${awaited}`]
    : [
        `It runs with the next deployment; to keep it undone, run "shoal stack rollback ${stack}"`,
        `shoal deploy ${stack}`,
      ];
  return {
    ...{ key: `due/${service.id}`, kind: 'job-due', level: 'warning', sinceMs: lost.rewind.atMs, next },
    subject: serviceSubject(view, service),
    summary: `job ${service.spec.name} is due again`,
    cause: `${lostRunText(lost)}. ${outlook}`,
  };
}
