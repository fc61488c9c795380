import type { Node } from '#proto/types/objects.ts';
import type { ServiceSpec, TaskSpec } from '#proto/types/specs.ts';
import { placementCheckOf } from '../../orchestrator/placement.ts';
import { isAnyManager } from '../../store/row-tables.ts';
import { exceptionsOf, type Subject, type Violation } from './rules.ts';

/* A project's spec must exclude managers by a constraint, which also moves its tasks from a node that is promoted. */

type InProject = Pick<Subject, 'view' | 'project'>;

const WORKERS_ONLY = /^\s*node\.role\s*(==\s*worker|!=\s*manager)\s*$/i;
const ON_MANAGERS = { field: 'task.placement', exception: 'managers' };

export function mayUseManagers(subject: InProject): boolean {
  return exceptionsOf(subject).includes('managers');
}

/** Returns a violation if the tasks of a service could run on managers. */
export function managerViolations(subject: InProject, { placement }: TaskSpec): Violation[] {
  if (mayUseManagers(subject)) return [];
  if (placement?.constraints?.some((constraint) => WORKERS_ONLY.test(constraint))) return [];
  return [{ ...ON_MANAGERS, found: 'tasks on managers', advice: 'add the constraint node.role==worker' }];
}

/** Returns a violation if only managers could run the tasks of a spec, and the project may not use them. */
export function placementViolations(subject: InProject, { task }: Pick<ServiceSpec, 'task'>): Violation[] {
  if (mayUseManagers(subject)) return [];
  const nodes: Node[] = [...subject.view.nodes.all()];
  if (nodes.length > 0 && nodes.every(isAnyManager))
    return [{ ...ON_MANAGERS, found: 'tasks on managers, and the cluster has no worker' }];
  const suitable = nodes.filter(placementCheckOf(task));
  if (suitable.length === 0 || !suitable.every(isAnyManager)) return [];
  return [{ ...ON_MANAGERS, found: 'a placement that only managers meet' }];
}
