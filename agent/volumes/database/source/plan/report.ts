import { MINUTE_MS } from '#proto/base/duration.ts';
import type { TaskId } from '#proto/types/ids.ts';
import { VOLUME_SETTINGS } from '#proto/types/settings/volume-table.ts';
import type { AssignedVolume } from '#proto/types/volumes/assigned.ts';
import { chainOf, type LogSource, type SourceLeaveCause } from '#proto/types/volumes/database-log.ts';
import { standbyIntervalOf } from '#proto/types/volumes/rules.ts';
import type { Observation } from './next-action.ts';
import { isStalled, type Pace, STALL_MS } from './pace.ts';
import type { SourceRecord } from './record.ts';

/** What the node has found out about the running task of the server, for one chain. */
export interface ServerView {
  readonly taskId: TaskId;
  readonly chainId: string | undefined;
  /** The last observation; absent after a failure. */
  readonly seen?: Observation | undefined;
  readonly pace?: Pace | undefined;
  /** How long the server has been out of reach, without pauses. A server that starts gives no reason. */
  readonly failure?: { readonly ms: number; readonly reason?: string | undefined } | undefined;
  readonly hasSetting: boolean;
  readonly confirmedTerm?: number | undefined;
  readonly isClean: boolean;
}

export interface SourceFacts {
  readonly volume: Pick<AssignedVolume, 'data' | 'log' | 'settings'>;
  readonly record: SourceRecord;
  readonly view: ServerView | undefined;
}

/** Shorter failures come with each restart and deployment. */
const FAILURE_SHOWN_MS = 30_000;
const START_SHOWN_MS = 5 * MINUTE_MS;
const OBSTACLE_CHARS_MAX = 600;

export const NOT_LABELLED = `the server's task was started without the label ${VOLUME_SETTINGS.database.label}: restart its service`;

/** Whether commits wait, or may be expected to. */
export function isClaimed({ volume, record }: Omit<SourceFacts, 'view'>): boolean {
  return record.waitsFor !== undefined || (volume.log?.claim.state ?? 'async') !== 'async';
}

/** Returns why the log cannot be followed, or why commits cannot be made to wait if they should. */
function obstacleOf(facts: SourceFacts): string | undefined {
  const { volume, record, view } = facts;
  const { seen, failure } = view ?? {};
  if (failure) return failureText(failure, isClaimed(facts));
  if (seen === undefined || chainOf(volume) === undefined || !view?.hasSetting) return undefined;
  if (seen.obstacle !== undefined) return seen.obstacle;
  if (!isClaimed(facts))
    return standbyIntervalOf(volume.settings) === undefined ? undefined : seen.facts.claimObstacle;
  if (seen.facts.claimObstacle !== undefined) return seen.facts.claimObstacle;
  if (seen.isOverfull) return "the follower is so far behind that the log could fill the server's disk";
  const hasCeased = record.appliedTerm === record.term && seen.progress.waitsFor !== record.waitsFor?.chainId;
  return record.waitsFor && hasCeased ? 'the server has ceased to wait for the follower' : undefined;
}

/** Without a connection nothing finds a stall, so a claim cannot last. */
function failureText(
  { ms, reason }: NonNullable<ServerView['failure']>,
  isWaiting: boolean,
): string | undefined {
  if (ms < (isWaiting ? STALL_MS : reason === undefined ? START_SHOWN_MS : FAILURE_SHOWN_MS))
    return undefined;
  return reason ?? 'the server does not accept connections from the network yet: see the logs of its service';
}

/** Returns why the claim must end, apart from a task that waits for its start. */
export function leaveCauseOf(facts: SourceFacts): SourceLeaveCause | undefined {
  const { record, view } = facts;
  if (record.waitsFor === undefined || view === undefined) return undefined;
  if (view.taskId !== record.waitsFor.taskId) return 'new-task';
  if (isBroken(facts) || obstacleOf(facts) !== undefined) return 'obstacle';
  return isStalled(view.pace) ? 'stalled' : undefined;
}

function isBroken({ volume, record }: SourceFacts): boolean {
  return record.isBroken === true && record.setup?.chainId === chainOf(volume)?.id;
}

/** Returns the report of the data's node. */
export function sourceReportOf(
  given: SourceFacts,
  {
    leave,
    outgrownCopyId,
  }: { readonly leave: LogSource['leave']; readonly outgrownCopyId: number | undefined },
): LogSource {
  const { volume, record } = given;
  const chain = chainOf(volume);
  // The row may have changed since the node's last look at the server.
  const isCurrent = given.view === undefined || given.view.chainId === chain?.id;
  const facts = isCurrent ? given : { ...given, view: undefined };
  const { view } = facts;
  const setup = record.setup?.chainId === chain?.id ? record.setup : undefined;
  const isClean =
    isCurrent && !chain && !record.isTouched && (!view || view.isClean || view.failure !== undefined);
  const obstacle = isClean ? undefined : obstacleOf(facts)?.slice(0, OBSTACLE_CHARS_MAX);
  const isLeaving = leave?.term === record.term;
  const isSound = setup !== undefined && !record.isBroken && obstacle === undefined && !isLeaving;
  return {
    term: record.appliedTerm,
    ...(isSound && view?.confirmedTerm === record.term && { confirmedTerm: record.term }),
    ...(leave && isLeaving && { leave }),
    ...(setup && { setup }),
    ...(isSound &&
      view?.hasSetting &&
      view.seen?.facts.isSetUp &&
      view.pace?.keepsUp && { followedTaskId: view.taskId }),
    ...(setup && record.isBroken && { isBroken: true }),
    ...(obstacle !== undefined && { obstacle }),
    ...(outgrownCopyId !== undefined && { outgrownCopyId }),
    ...(isClean && { isClean }),
  };
}
