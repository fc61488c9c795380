import { attachmentAllocator } from '../allocator/attachments.ts';
import { networkAllocator } from '../allocator/networks.ts';
import { nodeAllocator } from '../allocator/nodes.ts';
import { serviceAllocator } from '../allocator/services.ts';
import { taskAllocator } from '../allocator/tasks.ts';
import { autoscaleController } from '../orchestrator/autoscale/controller.ts';
import { sleepController } from '../orchestrator/autoscale/sleep.ts';
import type { Controller } from '../orchestrator/controller.ts';
import { holdController } from '../orchestrator/due-jobs/holds.ts';
import { enforcer } from '../orchestrator/enforcer.ts';
import { firstStartController } from '../orchestrator/first-starts/controller.ts';
import { globalController } from '../orchestrator/global.ts';
import { handoverController } from '../orchestrator/handover.ts';
import { hostnameController } from '../orchestrator/hostnames/controller.ts';
import { jobController } from '../orchestrator/jobs.ts';
import { nodeDownController } from '../orchestrator/node-down.ts';
import { oneOffController } from '../orchestrator/one-offs/controller.ts';
import { reaper } from '../orchestrator/reaper.ts';
import { releaseController } from '../orchestrator/release.ts';
import { replicatedController } from '../orchestrator/replicated.ts';
import { restartController } from '../orchestrator/restart.ts';
import { rollingController } from '../orchestrator/rolling.ts';
import { verdictController } from '../orchestrator/rollout/controller.ts';
import { scheduleController } from '../orchestrator/schedule.ts';
import { scheduledJobController } from '../orchestrator/schedules/controller.ts';
import { seenRoleController } from '../orchestrator/seen-roles.ts';
import { stopController } from '../orchestrator/stops.ts';
import { updateController } from '../orchestrator/update.ts';
import { revisionController } from '../orchestrator/updates/kept-revisions.ts';
import { databaseLogController } from '../orchestrator/volumes/database/controller.ts';
import { volumeOperationController } from '../orchestrator/volumes/operations/advance.ts';
import { volumeRelocationController } from '../orchestrator/volumes/operations/automatic.ts';
import { backupScheduleController } from '../orchestrator/volumes/operations/backup-schedule.ts';
import { loadController } from '../orchestrator/volumes/operations/loads.ts';
import { servedTasksController } from '../orchestrator/volumes/operations/serving.ts';
import { standbyController } from '../orchestrator/volumes/operations/standby.ts';
import { volumeController } from '../orchestrator/volumes/records.ts';

/**
 * The core's controllers, in the order in which they run: the orchestrator's, then the allocator's, then the scheduler. A new task
 * gets its addresses and its node in the same round, so most passes need one round to plan and a second to find nothing
 * left.
 */
export const CORE_CONTROLLERS: readonly Controller[] = [
  nodeDownController,
  enforcer,
  seenRoleController,
  volumeOperationController,
  stopController,
  sleepController,
  replicatedController,
  globalController,
  scheduledJobController,
  jobController,
  oneOffController,
  volumeController,
  holdController,
  firstStartController,
  restartController,
  updateController,
  verdictController,
  loadController,
  databaseLogController,
  volumeRelocationController,
  backupScheduleController,
  standbyController,
  servedTasksController,
  autoscaleController,
  rollingController,
  handoverController,
  hostnameController,
  reaper,
  revisionController,
  releaseController,
  networkAllocator,
  nodeAllocator,
  serviceAllocator,
  taskAllocator,
  attachmentAllocator,
  scheduleController,
];
