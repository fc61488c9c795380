import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import type { Volume } from '#proto/types/volumes/volume.ts';
import { boundTasksOf } from '../../../orchestrator/volumes/bindings.ts';
import {
  isClaimComing,
  logFaultOf,
  whyNotConfirmed,
} from '../../../orchestrator/volumes/database/reasons.ts';
import { hasLiveData } from '../../../orchestrator/volumes/operations/begin.ts';
import { nodeKey, type ProblemContext } from './context.ts';

/** Returns a warning if the log of a running database is not followed, or a failover may lose its commits. */
export function logProblemOf({ view }: ProblemContext, volume: Volume): Problem | undefined {
  const { id: name, log, standby } = volume;
  if (log?.chain === undefined || isClaimComing(view, volume) || !hasLiveData(view, volume)) return undefined;
  const cause = standby ? whyNotConfirmed(view, volume) : logFaultOf(view, volume);
  if (cause === undefined || boundTasksOf(view, volume).length === 0) return undefined;
  const isDown = view.nodes.get(log.chain.nodeId)?.status.state === 'down';
  return {
    ...{ key: `log/${name}`, kind: 'log-unconfirmed', level: 'warning', cause },
    subject: { type: 'volume', name, project: projectOfName(view, 'volume', name) },
    summary: `volume ${name}: ${standby ? 'a failover may lose transactions' : "its database's log is not followed"}`,
    next: `shoal volume inspect ${name}`,
    ...(isDown && { causedBy: nodeKey(log.chain.nodeId) }),
  };
}
