import { type AssignedTask, type NodeAssignments, revisionKey } from '#proto/types/assignments.ts';
import type { NodeId } from '#proto/types/ids.ts';
import type { AssignedOperation, AssignedVolume } from '#proto/types/volumes/assigned.ts';
import type { VolumeData, VolumeStamp } from '#proto/types/volumes/volume.ts';
import { assignedTask, nodeAssignments, revision, SELF } from '../agent-tasks.ts';

/* The volume `db` as managers assign it to the node SELF. */

export const OTHER = 'node2' as NodeId;

export function stampOf(generation: number, uid = 'u1'): VolumeStamp {
  return { uid, generation };
}

/** By default the data is ready on this node. */
export function dataOf(generation: number, overrides: Partial<VolumeData> = {}): VolumeData {
  return { stamp: stampOf(generation), state: 'ready', nodeId: SELF.nodeId, ...overrides };
}

/** By default this node does the work, and the result is generation 2. */
export function operationOf(
  kind: AssignedOperation['kind'],
  phase: AssignedOperation['step'],
  overrides: Partial<AssignedOperation> = {},
): AssignedOperation {
  const times = { startedAtMs: 0, stepAtMs: 0 };
  return {
    id: 1,
    kind,
    step: phase,
    nodeId: SELF.nodeId,
    stamp: stampOf(2),
    reason: '',
    images: [],
    ...times,
    ...overrides,
  } as AssignedOperation;
}

/** By default the service of `assignedTask` is bound to the volume. */
export function volumeOf(
  data: VolumeData | undefined,
  overrides: Partial<AssignedVolume> = {},
): AssignedVolume {
  const users = [{ serviceId: revision().serviceId, isBound: true }];
  return { id: 'db', users, settings: {}, ...(data && { data }), ...overrides };
}

/** Returns assignments whose tasks mount `db`. A task needs 100 ms to stop. */
export function assignmentsWith(
  volume: AssignedVolume | undefined,
  tasks: readonly (AssignedTask | string)[] = [],
): NodeAssignments {
  const all = tasks.map((task) => (typeof task === 'string' ? assignedTask(task) : task));
  const base = revision({ 'shoal.mock.stop-ms': '100' });
  const container = {
    ...base.task.container,
    mounts: [{ type: 'volume', source: 'db', target: '/data' } as const],
  };
  const revisions = all.map(
    ({ serviceId, specVersion }) =>
      [revisionKey(serviceId, specVersion), { ...base, serviceId, task: { container } }] as const,
  );
  return {
    ...nodeAssignments(all),
    revisions: new Map(revisions),
    volumes: new Map(volume && [[volume.id, volume]]),
  };
}
