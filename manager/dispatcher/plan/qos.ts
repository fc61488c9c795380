import type { AssignedTask } from '#proto/types/assignments.ts';
import type { Task } from '#proto/types/objects.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import { TaskState } from '#proto/types/states.ts';
import { writtenDataOf } from '../../orchestrator/lifecycle.ts';
import { isOfShoalDeploy, stackOf } from '../../orchestrator/stacks.ts';
import type { StoreView } from '../../store/view.ts';

/** Tells a node whether a starting task yields memory, CPU and disk to others. Tasks with data keep Docker's priority. */
export function qosClassOf(view: StoreView, task: Task): Pick<AssignedTask, 'qosClass'> {
  const service = task.status.state < TaskState.Running ? view.services.get(task.serviceId) : undefined;
  if (service === undefined) return {};
  // A preview inherits the labels that were meant for production.
  if (view.stacks.get(stackOf(service) ?? '')?.expiry) return { qosClass: 'expiring' };
  if (settingsOf(service.spec).qos === 'off' || !isOfShoalDeploy(view, service)) return {};
  const spec = view.revision(task.serviceId, task.specVersion) ?? service.spec;
  return writtenDataOf(spec).length === 0 ? { qosClass: 'stateless' } : {};
}
