import { setTimeout as sleep } from 'node:timers/promises';
import type { ServiceExplanation } from '#manager/orchestrator/explain/service.ts';
import { type EngineClient, isUnknownRoute } from '../engine-client.ts';
import type { ApiService } from '../service-spec.ts';
import { harmless } from '../stack/terminal.ts';
import { volumeStatusOf } from '../volume/service-status.ts';
import { ProgressDisplay } from './display.ts';

const POLL_MS = 100;
/** Volumes and tasks are read once in this many polls, because the replies can be long. */
const DETAIL_POLLS = 10;
/** The message of the Engine API for a rollback that a user has requested. */
const REQUESTED_ROLLBACK = 'manually requested rollback';
const ACTIVITIES: Readonly<Record<string, string>> = { updating: 'updating', rollback_started: 'going back' };

type Client = Pick<EngineClient, 'call'>;

interface ProgressOpts {
  /** Names the previous spec in the error message. */
  readonly before?: string;
  /** The service before the change, whose status is no outcome of it. Default: the service as first seen. */
  readonly earlier?: ApiService | undefined;
  readonly isQuiet?: boolean | undefined;
}

/**
 * Shows the running replicas, the update status and the moves of a service until it has converged. Throws if the update is
 * paused, or fails and is rolled back.
 */
export async function followProgress(
  client: Client,
  serviceId: string,
  { before = 'an earlier spec', earlier, isQuiet }: ProgressOpts = {},
): Promise<void> {
  let service = await statusOf(client, serviceId);
  const first = earlier ?? service;
  using display = isQuiet ? undefined : new ProgressDisplay();
  let details: string[] = [];
  for (let poll = 1; ; poll++) {
    if (display && poll % DETAIL_POLLS === 0) details = await detailsOf(client, service);
    display?.show([progressLine(service), ...details]);
    if (isConverged(service) && (await isUpToDate(client, service))) break;
    if (poll % DETAIL_POLLS === 1 && (await runsOrHasCompleted(client, service))) break;
    await sleep(POLL_MS);
    service = await statusOf(client, serviceId);
  }
  display?.show([]);
  const { Spec, UpdateStatus } = service;
  if (UpdateStatus?.State === 'rollback_completed' && !isOtherRollback(first, service))
    throw new Error(
      `the update failed, and service ${Spec.Name} went back to ${before}: ${UpdateStatus.Message}`,
    );
  if (!isQuiet) console.log('Service converged');
}

/** Whether the last status is that of a rollback which a user had requested, or which had ended, at the first one. */
function isOtherRollback({ UpdateStatus: first }: ApiService, { UpdateStatus: last }: ApiService): boolean {
  const isExpected = first?.State === 'rollback_completed' || first?.Message === REQUESTED_ROLLBACK;
  return isExpected && first.StartedAt === last?.StartedAt;
}

/** Whether enough tasks run with the current spec. Just after a change, UpdateStatus still describes the previous update. */
async function isUpToDate(client: Client, service: ApiService): Promise<boolean> {
  return (
    isJob(service) || (await updatedTasks(client, service)) >= (service.ServiceStatus?.DesiredTasks ?? 0)
  );
}

function isJob({ Spec: { Mode } }: ApiService): boolean {
  return Mode.ReplicatedJob !== undefined || Mode.GlobalJob !== undefined;
}

/** Counts the tasks that run with the current spec. */
async function updatedTasks(client: Client, { ID }: ApiService): Promise<number> {
  const filters = JSON.stringify({ service: [ID], '_up-to-date': ['true'], 'desired-state': ['running'] });
  const tasks = await client.call<{ Status: { State: string } }[]>('GET', '/tasks', { query: { filters } });
  return tasks.filter(({ Status }) => Status.State === 'running').length;
}

/** Whether each missing replica has completed, and is not restarted. Throws if one has failed, and is not restarted. */
async function runsOrHasCompleted(client: Client, service: ApiService): Promise<boolean> {
  const { ID, Spec, ServiceStatus, UpdateStatus } = service;
  const { RunningTasks = 0, DesiredTasks = 0 } = ServiceStatus ?? {};
  if (!Spec.Mode.Replicated || RunningTasks >= DesiredTasks || ACTIVITIES[UpdateStatus?.State ?? ''])
    return false;
  const { Condition = 'any', MaxAttempts } = Spec.TaskTemplate.RestartPolicy ?? {};
  if (Condition === 'any' && !MaxAttempts) return false;
  const filters = JSON.stringify({ service: [ID], '_up-to-date': ['true'] });
  const current = await client.call<{ ID: string }[]>('GET', '/tasks', { query: { filters } });
  const ids = new Set(current.map((task) => task.ID));
  const settled = (await slotsOf(client, service)).filter(
    (task) => ids.has(task.ID) && (task.Final || task.State === 'running'),
  );
  const failed = settled.find(({ State }) => State !== 'running' && State !== 'complete');
  if (failed) throw new Error(`task ${failed.Name} has failed: ${harmless(failed.Reason)}`);
  return settled.length >= DesiredTasks;
}

/** Returns none while the leader has 0.3.0, which explains nothing. */
async function slotsOf(client: Client, { ID }: ApiService): Promise<ServiceExplanation['Tasks']> {
  try {
    return (await client.call<ServiceExplanation>('GET', `/shoal/services/${ID}/explain`)).Tasks;
  } catch (error) {
    if (isUnknownRoute(error)) return [];
    throw error;
  }
}

/** Returns lines that say how far an update is, and what happens to the service's volumes. */
async function detailsOf(client: Client, service: ApiService): Promise<string[]> {
  const { Spec, ServiceStatus, UpdateStatus } = service;
  const volumes = await volumeStatusOf(client, [service]);
  if (isJob(service) || ACTIVITIES[UpdateStatus?.State ?? ''] === undefined) return volumes;
  const count = `${await updatedTasks(client, service)} of ${ServiceStatus?.DesiredTasks ?? 0}`;
  return [`service ${Spec.Name}: replacing tasks, ${count} are done`, ...volumes];
}

/** Requests the list of services, because only the list contains the service status. */
async function statusOf(client: Client, serviceId: string): Promise<ApiService> {
  const query = { status: 'true', filters: JSON.stringify({ id: [serviceId] }) };
  const [service] = await client.call<ApiService[]>('GET', '/services', { query });
  if (service === undefined) throw new Error(`the service ${serviceId} was removed meanwhile`);
  return service;
}

function isConverged({ ServiceStatus, UpdateStatus, Spec: { Mode } }: ApiService): boolean {
  if (ServiceStatus === undefined) return false;
  const { RunningTasks, DesiredTasks, CompletedTasks = 0 } = ServiceStatus;
  const state = UpdateStatus?.State ?? 'completed';
  if (state.endsWith('paused')) throw new Error(`update ${state}: ${UpdateStatus?.Message}`);
  // A job with this status has no run to wait for, such as a scheduled one.
  if ((Mode.ReplicatedJob || Mode.GlobalJob) && UpdateStatus?.State === 'completed') return true;
  if (Mode.ReplicatedJob) return CompletedTasks >= Mode.ReplicatedJob.TotalCompletions;
  if (Mode.GlobalJob) return DesiredTasks === 0 && CompletedTasks > 0;
  const idle = state === 'completed' || state === 'rollback_completed';
  return idle && RunningTasks === DesiredTasks;
}

/** For example `service web: updating, 2 of 3 tasks run`. */
function progressLine(service: ApiService): string {
  const { ServiceStatus, UpdateStatus, Spec } = service;
  const { RunningTasks = 0, DesiredTasks = 0, CompletedTasks = 0 } = ServiceStatus ?? {};
  if (isJob(service)) {
    const total = Spec.Mode.ReplicatedJob?.TotalCompletions ?? CompletedTasks + DesiredTasks;
    return `job ${Spec.Name}: waiting for its end, ${CompletedTasks} of ${total} tasks have completed, ${RunningTasks} run`;
  }
  const activity = ACTIVITIES[UpdateStatus?.State ?? ''] ?? 'waiting for its tasks';
  return `service ${Spec.Name}: ${activity}, ${RunningTasks} of ${DesiredTasks} tasks run`;
}
