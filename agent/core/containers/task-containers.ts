import { ShoalError } from '#proto/base/errors.ts';
import type { Container } from './container.ts';

/*
 * A task ends with its container's process. A second process in that container would get no traffic, and would write to the
 * volumes beside the task's successor or keep that from starting.
 */

/** Makes the task fail regardless of its exit code, so that the restart policy `on-failure` replaces it too. */
export const STOPPED_FOR_RESTART = 'a client asked for a restart of its container';

/** Throws CONFLICT if a client may not start this container. That of a finished step, or of a task without a successor, may run again. */
export function checkStartByClient(container: Container): void {
  const { extras } = container.spec;
  const { status, exitCode, error, stoppedByUser } = container.run;
  const hasFinished = status === 'exited' && exitCode === 0 && error === '' && !stoppedByUser;
  if (extras === undefined || extras.isNotReplaced || hasFinished || container.isRunning) return;
  throw conflict(container, 'start', 'would run beside the task that Shoal starts');
}

/** Throws CONFLICT if no new task would take the place of this running one. */
export function checkReplacement(container: Container): void {
  if (container.spec.extras?.isNotReplaced)
    throw conflict(container, 'restart', 'the task would end, and its restart policy starts no other');
}

function conflict({ spec, name }: Container, verb: string, reason: string): ShoalError {
  const service = spec.config.Labels?.['com.docker.swarm.service.name'];
  return new ShoalError(
    'CONFLICT',
    `cannot ${verb} container ${name}: it belongs to a task of service ${service}, and ${reason}. See "shoal service ps ${service}", or run "shoal restart ${service}"`,
  );
}
