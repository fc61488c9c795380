import { MINUTE_MS } from '#proto/base/duration.ts';
import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { TaskState } from '#proto/types/states.ts';
import { isTrial } from '#proto/types/trial.ts';
import { chainOf } from '#proto/types/volumes/database-log.ts';
import { isArchived } from '#proto/types/volumes/log-archive.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { nodeNameOf } from '../../../orchestrator/slots.ts';
import { boundTasksOf } from '../../../orchestrator/volumes/bindings.ts';
import { archiveOf } from '../../../orchestrator/volumes/database/archive.ts';
import { whyNoBase } from '../../../orchestrator/volumes/operations/log-backups.ts';
import { settingLabelsOf } from '../../../orchestrator/volumes/operations/operation.ts';
import { nodeKey, type ProblemContext, timeText } from './context.ts';

/** Three uploads in a row. */
const BEHIND_MS_MAX = 15 * MINUTE_MS;

/** Returns a warning if a database cannot be restored to its last minutes. */
export function archiveProblemOf(context: ProblemContext, volume: Volume): Problem | undefined {
  const { view } = context;
  const { id: name, log } = volume;
  if (log === undefined || isTrial(view.cluster) || !isArchived(settingLabelsOf(view, volume)))
    return undefined;
  const cause = uploadFaultOf(context, volume) ?? whyNoBase(view, volume) ?? delayOf(context, volume);
  if (cause === undefined) return undefined;
  const follower = log.chain && view.nodes.get(log.chain.nodeId);
  return {
    ...{ key: `archive/${name}`, kind: 'archive-stalled', level: 'warning', cause },
    subject: { type: 'volume', name, project: projectOfName(view, 'volume', name) },
    summary: `volume ${name}: its newest transactions cannot be restored from the repository`,
    next: 'shoal backup ls',
    ...(follower?.status.state === 'down' && { causedBy: nodeKey(follower.id) }),
  };
}

function uploadFaultOf({ view }: ProblemContext, { log }: Volume): string | undefined {
  const failing = log?.copies.findLast(({ archive }) => archive?.error !== undefined);
  if (failing?.archive === undefined) return undefined;
  const { error, hasDropped } = failing.archive;
  const dropped = hasDropped ? '. To spare its disk, it has deleted log that was not uploaded' : '';
  return `${nodeNameOf(view.nodes, failing.nodeId)} cannot upload the database's log: ${error}${dropped}`;
}

/** A server that does not run commits nothing. */
function delayOf({ view, nowMs }: ProblemContext, volume: Volume): string | undefined {
  const chain = chainOf(volume);
  const server = boundTasksOf(view, volume).find(
    ({ serviceId, state }) => serviceId === volume.log?.serviceId && state === TaskState.Running,
  );
  if (chain === undefined || server === undefined) return undefined;
  const { untilMs = 0 } = archiveOf(volume) ?? {};
  if (nowMs - Math.max(untilMs, chain.sinceMs, server.task.status.atMs) < BEHIND_MS_MAX) return undefined;
  const since = untilMs > 0 ? `since ${timeText(untilMs)}` : 'yet';
  return `${nodeNameOf(view.nodes, chain.nodeId)} has not archived the database's log ${since}: see "shoal volume inspect ${volume.id}"`;
}
