import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../../store/changes.ts';
import type { StoreView } from '../../store/view.ts';
import { isEndpoint } from './rows.ts';

const MESSAGE = 'started, and has not passed its traffic check since its node went down';

/**
 * Returns the changes that discard the passed traffic checks of a node that goes down. A node that returns is ready before
 * its reports are stored, and a former primary would get connections in between.
 */
export function discardTrafficResults(view: StoreView, nodeId: NodeId): Change[] {
  return view.tasks
    .byNode(nodeId)
    .filter(({ status }) => status.state === TaskState.Running && status.passesTraffic)
    .filter((task) => isEndpoint(task, view.services.get(task.serviceId)))
    .map(({ id, status }) => ({
      kind: 'setTaskStatus',
      taskId: id,
      status: { ...status, passesTraffic: false, message: MESSAGE },
    }));
}
