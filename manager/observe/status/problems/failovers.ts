import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { isRebooting } from '#proto/types/reboot.ts';
import { SWARM_SETTINGS } from '#proto/types/settings/table.ts';
import { INHERITED_SETTINGS } from '#proto/types/settings/volume-table.ts';
import { type BrokenPromise, brokenPromises } from '../../../orchestrator/volumes/promises/judge.ts';
import type { StoreView } from '../../../store/view.ts';
import { type CountedContext, nodeKey, passingKey } from './context.ts';
import { obstacleKeyOf } from './nodes.ts';

const DELAY = INHERITED_SETTINGS.nodeLossDelayMs.label;
const FORMER_DELAY = SWARM_SETTINGS.delayBeforeUpgrade.label;

/** Returns a problem for each group of volumes that the loss of a node would not leave as its labels say. */
export function* failoverProblems({ view, nowMs, usage }: CountedContext): Generator<undefined, Problem[]> {
  const broken = usage ? yield* brokenPromises(view, { usage, nowMs }) : [];
  // A planned reboot takes room away for some minutes, and raises no alert.
  const reboots = broken.length > 0 && Iterator.from(view.nodes.all()).some(isRebooting);
  const problems = broken.map((each) =>
    problemOf(view, { ...each, isPassing: each.isPassing || (reboots && each.kind === 'placement') }),
  );
  const former = view.cluster?.spec.labels?.[FORMER_DELAY];
  return former === undefined ? problems : [...problems, holdProblem(former)];
}

/** An interrupted upgrade to 0.6.0 has stored a delay of 30 days for lost nodes. `former` is the delay from before, or `none`. */
function holdProblem(former: string): Problem {
  const restore = former === 'none' ? `--label-rm ${DELAY}` : `--label-add ${DELAY}=${former}`;
  return {
    key: passingKey('failover'),
    kind: 'failover-blocked',
    level: 'warning',
    summary: 'no volume fails over by itself',
    cause: 'an earlier upgrade was interrupted',
    next: `shoal cluster update ${restore} --label-rm ${FORMER_DELAY}`,
    subject: { type: 'cluster', name: 'cluster' },
  };
}

function problemOf(view: StoreView, broken: BrokenPromise): Problem {
  const { volume: name, summary, cause, next, isPassing } = broken;
  const [key, causedBy] = [`failover/${name}`, causeKeyOf(view, broken)];
  return {
    ...{
      key: isPassing ? passingKey(key) : key,
      kind: 'failover-blocked',
      level: 'warning',
      summary,
      cause,
      next,
    },
    subject: { type: 'volume', name, project: projectOfName(view, 'volume', name) },
    ...(causedBy && { causedBy }),
  };
}

function causeKeyOf({ nodes }: StoreView, { kind, volume, otherNodeId }: BrokenPromise): string | undefined {
  const other = otherNodeId && nodes.get(otherNodeId);
  if (other !== undefined) return obstacleKeyOf(other) ?? nodeKey(other.id);
  if (kind === 'backup' || kind === 'log') return `${kind}/${volume}`;
  return kind === 'copy' ? `standby/${volume}` : undefined;
}
