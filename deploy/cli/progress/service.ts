import type { Transport } from '#proto/api/client.ts';
import { callApi } from '#proto/api/client.ts';
import type { RolloutView } from '#proto/api/services.ts';
import { refused, type ShoalError } from '#proto/base/errors.ts';
import { harmless } from '../terminal.ts';
import { retryingReader } from './retry.ts';
import { volumeStatusOf } from './volume-status.ts';
import { NO_DEADLINE, waitUntil } from './wait.ts';

const POLL_MS = 100;
/** Volumes are read once in this many polls, because the reply can be long. */
const VOLUME_POLLS = 10;
const ACTIVITIES = { starting: 'waiting for its tasks', updating: 'updating', 'going-back': 'rolling back' };

type Client = Transport;

interface ProgressOpts {
  /** Names the previous spec in the error message. */
  readonly before?: string;
  /** The version of the service before the change. Without it, a rollback that has ended at first sight is no outcome of it. */
  readonly earlierVersion?: number | undefined;
  readonly isQuiet?: boolean | undefined;
  /** The command has not named the service, so its result does. */
  readonly isNamed?: boolean;
}

/** Shows the progress of a service until the leader has judged its spec. Throws if that has failed, or was rolled back. */
export async function followProgress(client: Client, id: string, opts: ProgressOpts = {}): Promise<void> {
  const { before = 'an earlier spec', earlierVersion, isQuiet } = opts;
  const first = await readRollout(retryingReader(client, { see: `shoal service explain ${id}` }), id, {});
  // Without a new spec, the stored verdict tells of the past.
  const isOld = ({ SpecVersion }: RolloutView): boolean => SpecVersion <= (earlierVersion ?? 0);
  const last = await awaitVerdict(
    client,
    id,
    first,
    (seen) => (isOld(seen) ? { since: first.Now } : {}),
    isQuiet,
  );
  const { Service, Result, Cause, RolledBack, UpdateStatus } = last;
  if (Result !== 'succeeded' && UpdateStatus?.State.endsWith('paused'))
    throw failure(`service ${Service}: ${withCause(UpdateStatus.Message, Cause)}`);
  if (RolledBack && !isOld(last) && (earlierVersion !== undefined || first.Result === undefined))
    throw failure(
      `the update failed, and service ${Service} was rolled back to ${before}: ${withCause(UpdateStatus?.Message ?? '', RolledBack)}`,
    );
  if (Result !== 'succeeded')
    throw failure(
      (await finalEndOf(client, id, last)) ?? `service ${Service} does not run: ${Cause?.Message}`,
    );
  if (!isQuiet) console.log(opts.isNamed ? `Service converged: ${Service}` : 'Service converged');
}

/** Appends the cause to an update's message, unless it would stand there twice. */
function withCause(message: string, cause: RolloutView['Cause']): string {
  return cause === undefined || message.includes(cause.Message)
    ? message
    : `${message}. The cause: ${cause.Message}`;
}

/** Returns the words of `service explain` if the failed task gets no successor. */
async function finalEndOf(client: Client, id: string, { Cause }: RolloutView): Promise<string | undefined> {
  const explained = await callApi(client, 'GET /shoal/services/{id}/explain', { id }).catch(() => undefined);
  const task = explained?.Tasks.find(({ ID, Final }) => Final && ID === Cause?.TaskID);
  return task && `task ${task.Name} has failed: ${task.Reason}`;
}

/** Waits until the tasks of a service that use a volume run. Returns false if it has none, and throws the cause if one fails. */
export async function followVolumeStart(client: Client, id: string, volume: string): Promise<boolean> {
  const first = await readRollout(retryingReader(client, { see: `shoal service explain ${id}` }), id, {
    volume,
  });
  const { Service, Result, Cause, Slots } = await awaitVerdict(client, id, first, () => ({
    volume,
    since: first.Now,
  }));
  if (Result === 'succeeded') return Slots !== 0;
  throw failure(
    `service ${Service} does not run: ${Cause?.Message}`,
    `\nSee "shoal service explain ${Service}".`,
  );
}

function failure(message: string, advice = ''): ShoalError {
  return refused(`${harmless(message)}${advice}`);
}

async function awaitVerdict(
  client: Client,
  id: string,
  first: RolloutView,
  queryAfter: (seen: RolloutView) => Record<string, string>,
  isQuiet = false,
): Promise<RolloutView> {
  const wait = { see: `shoal service explain ${first.Service}`, deadlineMs: NO_DEADLINE, pollMs: POLL_MS };
  let volumes: string[] = [];
  let seen = first;
  let polls = 0;
  return await waitUntil({ ...wait, ...(isQuiet && { display: false }) }, async ({ reader }) => {
    const { SpecVersion } = seen;
    seen = await readRollout(reader(client), id, queryAfter(seen));
    if (seen.Result !== undefined && seen.SpecVersion === SpecVersion) return { result: seen };
    if (!isQuiet && seen.HasVolumes && ++polls % VOLUME_POLLS === 0)
      volumes = await volumeStatusOf(reader(client), [id]);
    return { waiting: [progressLine(seen), ...volumes] };
  });
}

function readRollout(client: Client, id: string, query: Record<string, string>): Promise<RolloutView> {
  return callApi(client, 'GET /shoal/services/{id}/rollout', { id, query });
}

/** For example `service web: updating, 2 of 3 tasks are replaced`. Old tasks do not count, although they serve. */
function progressLine({ Service, Activity, Ready, Desired, WaitsFor }: RolloutView): string {
  const detail = WaitsFor === undefined ? '' : `; ${harmless(WaitsFor)}`;
  return Activity === 'running-job'
    ? `job ${Service}: waiting for its end, ${Ready} of ${Desired} tasks have completed${detail}`
    : `service ${Service}: ${ACTIVITIES[Activity]}, ${Math.min(Ready, Desired)} of ${Desired} tasks ${Activity === 'starting' ? 'run' : 'are replaced'}${detail}`;
}
