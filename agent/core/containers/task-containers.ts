import { ShoalError } from '#proto/base/errors.ts';
import { SERVICE_ID_LABEL } from '#proto/types/specs.ts';
import type { ContainerSummary, Containers } from '../engine.ts';
import type { Container } from './container.ts';
import { ZERO_TIME } from './record.ts';

/*
 * A task ends with its container's process. A second process in that container would get no traffic, and would write to the
 * volumes beside the task's successor or keep that from starting.
 */

/** Makes the task fail regardless of its exit code, so that the restart policy `on-failure` replaces it too. */
export const STOPPED_FOR_RESTART = 'a client asked for a restart of its container';

/** Whether the container's process is that of a task, which is its first. */
export function runsTask({ spec, run, isRunning }: Container): boolean {
  return spec.extras !== undefined && isRunning && run.finishedAt === ZERO_TIME;
}

/** Throws CONFLICT if a client may not start or restart this container. That of a finished step may run again. */
export function checkStartByClient(container: Container, containers: Pick<Containers, 'withLabel'>): void {
  if (container.spec.extras === undefined || runsTask(container)) return;
  if (!container.isRunning && !hasFinished(container))
    throw conflict(container, 'start', 'would run outside that task, without traffic');
  // A task that waits for this container would start in the middle of a restart.
  const isInTheWay = ({ id, state }: ContainerSummary): boolean =>
    id !== container.id && (state.Running || (container.isRunning && state.Status === 'created'));
  const serviceId = container.spec.config.Labels?.[SERVICE_ID_LABEL];
  const other = containers.withLabel(SERVICE_ID_LABEL, serviceId).find(isInTheWay);
  if (other !== undefined) throw conflict(container, 'start', `would run beside ${other.name}`);
}

/** Exit code 0 alone shows nothing: a database also exits with it after `pg_ctl stop`, and gets a successor. */
function hasFinished({ spec, run }: Container): boolean {
  const { status, exitCode, error, stoppedByUser } = run;
  const hasSucceeded = status === 'exited' && exitCode === 0 && error === '' && !stoppedByUser;
  return hasSucceeded && spec.extras?.endsWithSuccess === true;
}

/** Throws CONFLICT if no new task would take the place of this running one. */
export function checkReplacement(container: Container): void {
  if (container.isNotReplaced)
    throw conflict(container, 'restart', 'the task would end, and its restart policy starts no other');
}

function conflict({ spec, name }: Container, verb: 'start' | 'restart', reason: string): ShoalError {
  const service = spec.config.Labels?.['com.docker.swarm.service.name'];
  return new ShoalError(
    'CONFLICT',
    `cannot ${verb} container ${name}: it belongs to a task of service ${service}, and ${reason}. On a manager, run "shoal ${verb} ${service}"; for a job or a service that has completed, "docker service update --force ${service}"`,
  );
}
