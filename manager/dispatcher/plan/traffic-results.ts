import type { NodeId } from '#proto/types/ids.ts';
import { TaskState } from '#proto/types/states.ts';
import type { Change } from '../../store/changes.ts';
import { runsRelease } from '../../store/releases.ts';
import type { StoreView } from '../../store/view.ts';
import { isEndpoint } from './rows.ts';

/** Agents since this release repeat a passed check when they see that the task's endpoint is shut. */
const REPEATS_SINCE = '0.6.0';
const MESSAGE = 'started, and has not passed its traffic check since its node went down';

/**
 * Returns the changes that discard the passed traffic checks of a node that goes down. A node that returns is ready before
 * its reports are stored, and a former primary would get connections in between.
 */
export function discardTrafficResults(view: StoreView, nodeId: NodeId): Change[] {
  if (!runsRelease(view.nodes.get(nodeId), REPEATS_SINCE)) return [];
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
