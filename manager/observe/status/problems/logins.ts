import { registryOf } from '#proto/types/image-name.ts';
import type { Task } from '#proto/types/objects.ts';
import type { Problem } from '#proto/types/problem.ts';
import { isTerminal } from '#proto/types/states.ts';
import type { ServiceState } from '../../../orchestrator/service-state.ts';
import { isRunning } from '../../../orchestrator/slots.ts';
import { doubtfulSlots, taskText } from './slots.ts';

/** Returns the problem of a service's or job's tasks; with that cause and its remedy if a registry has refused their login. */
export function withRefusedLogin(state: ServiceState, problem: Problem): Problem {
  const task = problem.kind === 'server-errors' ? undefined : refusedTaskOf(state);
  if (task === undefined) return problem;
  const { name, task: spec } = state.service.spec;
  const registry = registryOf(spec.container.image) || 'docker.io';
  // The loss of a node may have led to the pull, but that node's return is not the remedy.
  const { causedBy: _, ...own } = problem;
  return {
    ...own,
    kind: 'login-refused',
    summary: `service ${name} cannot pull its image: ${registry} refuses the stored login`,
    cause: taskText(state, task),
    next: `docker login ${registry} && docker service update --with-registry-auth ${name}`,
  };
}

function refusedTaskOf(state: ServiceState): Task | undefined {
  return doubtfulSlots(state)
    .filter(({ tasks }) => !tasks.some(isRunning))
    .map(({ tasks }) => tasks.findLast(({ status }) => isTerminal(status.state)))
    .find((task) => task?.status.fault === 'login-refused');
}
