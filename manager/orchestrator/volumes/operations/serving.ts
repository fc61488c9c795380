import type { ServiceId, TaskId } from '#proto/types/ids.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import type { StoreView } from '../../../store/view.ts';
import type { Controller, Plan } from '../../controller.ts';
import { volumesInScope } from '../../in-scope.ts';
import { EMPTY_PLAN, joinPlans, waitUntil } from '../../plans.ts';
import { nodeNameOf } from '../../slots.ts';
import { hasFailedDisk } from './nodes.ts';
import { put, type VolumeRow } from './operation.ts';

/* A node that is down has lost only its daemon while its lease keeper reports that the tasks of a volume serve. */

/** As long as three missed heartbeats, so that a machine that is lost after its daemon fails over as soon as any other. */
const REPORT_VALID_MS = 15_000;

/** Returns until when the tasks of a volume count as serving on a node that is down; 0 if they do not. */
export function servesUntilMs(view: StoreView, { data, servedAtMs }: VolumeRow, nowMs: number): number {
  const node = data?.nodeId && view.nodes.get(data.nodeId);
  if (servedAtMs === undefined || node?.status.state !== 'down' || hasFailedDisk(view, node.id)) return 0;
  // A time in the future is of a clock that has since been set back.
  return Math.abs(nowMs - servedAtMs) < REPORT_VALID_MS ? servedAtMs + REPORT_VALID_MS : 0;
}

/** Removes the tasks of reports that have expired, so that counting tasks needs no clock. */
export const servedTasksController: Controller = {
  name: 'served-tasks',
  plan: (view, { scope, nowMs }) =>
    joinPlans(volumesInScope(view, scope).map((each) => planExpiry(each, nowMs))),
};

function planExpiry(volume: Volume, nowMs: number): Plan {
  if (volume.servedTaskIds === undefined) return EMPTY_PLAN;
  const { servedTaskIds: _, ...row } = volume;
  const { servedAtMs = 0 } = volume;
  return Math.abs(nowMs - servedAtMs) < REPORT_VALID_MS
    ? waitUntil(servedAtMs + REPORT_VALID_MS)
    : { changes: [put(row)] };
}

/** Whether a lease keeper reports that a task runs. */
export function isServedTask({ volumes }: StoreView, serviceId: ServiceId, id: TaskId): boolean {
  return volumes.byService(serviceId).some(({ servedTaskIds }) => servedTaskIds?.includes(id));
}

/** Returns a sentence if the tasks of one of these volumes serve without their daemon; undefined otherwise. */
export function whyServing(view: StoreView, volumes: readonly Volume[], nowMs: number): string | undefined {
  const { id, data } = volumes.find((volume) => servesUntilMs(view, volume, nowMs) > 0) ?? {};
  return (
    data?.nodeId &&
    `only the daemon of node ${nodeNameOf(view.nodes, data.nodeId)} is down, and the tasks of volume ${id} still run there`
  );
}

/** Returns why a user must not replace the data of these volumes yet, with the ways out; undefined if nothing serves. */
export function whyNotGivenUp(
  view: StoreView,
  volumes: readonly Volume[],
  nowMs: number,
): string | undefined {
  const serving = volumes.find((volume) => servesUntilMs(view, volume, nowMs) > 0);
  if (serving === undefined) return undefined;
  const otherwise = serving.standby?.isFenced
    ? `"shoal volume failover --force ${serving.id}" blocks their traffic, and gives up the writes since the standby copy`
    : 'To give up their data, switch that server off first';
  return `${whyServing(view, [serving], nowMs)}: start the daemon, which loses nothing. ${otherwise}`;
}
