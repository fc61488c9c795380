import { projectOfName } from '#proto/types/access/owners.ts';
import type { Problem } from '#proto/types/problem.ts';
import { isCut } from '#proto/types/volumes/first-start.ts';
import {
  type CutStart,
  cutStartsOf,
  cutText,
  keyOf,
  waysOnText,
} from '../../../orchestrator/first-starts/records.ts';
import type { StoreView } from '../../../store/view.ts';

/** Returns a problem for each volume or directory whose first start was cut short. */
export function firstStartProblems(view: StoreView): Problem[] {
  const ofVolumes = [...view.volumes.all()].flatMap(({ id: name, firstStart }) =>
    isCut(firstStart) ? { ...firstStart, name } : [],
  );
  const ofNodes = [...view.nodes.all()].flatMap(({ id: nodeId, firstStarts = [] }) =>
    firstStarts.flatMap((start) => (isCut(start) ? { ...start, nodeId } : [])),
  );
  return [...ofVolumes, ...ofNodes].filter((cut) => isProblem(view, cut)).map((cut) => problemOf(view, cut));
}

/**
 * Nothing deletes a node's directory, so its problem ends when neither its service nor the stack's last deployment names it. That of
 * an update ends with the rollback.
 */
function isProblem(view: StoreView, cut: CutStart): boolean {
  const { service = '', stack = '', nodeId, isUpdate } = cut;
  if (nodeId === undefined && !isUpdate) return true;
  const specs = [
    view.services.byName(service)?.spec ?? [],
    isUpdate ? [] : (view.deployments.byStack(stack).at(-1)?.spec.services ?? []),
  ];
  return specs.flat().some((spec) => cutStartsOf(view, spec).some((each) => keyOf(each) === keyOf(cut)));
}

function problemOf(view: StoreView, cut: CutStart): Problem {
  const { name, nodeId, service = '', stack, sinceMs } = cut;
  const subject =
    nodeId === undefined
      ? ({ type: 'volume', name } as const)
      : ({ type: 'service', name: service } as const);
  const project = projectOfName(
    view,
    nodeId === undefined ? 'volume' : 'stack',
    nodeId === undefined ? name : (stack ?? ''),
  );
  return {
    key: `first-start/${keyOf(cut)}`,
    kind: 'unfinished-start',
    level: 'error',
    subject: { ...subject, project, ...(stack !== undefined && { stack }) },
    summary: cutText(view, cut),
    cause: `no ${cut.isUpdate ? 'new version' : 'service'} starts with this data. ${waysOnText(cut)}`,
    next: `shoal logs ${service}`,
    ...(sinceMs !== undefined && { sinceMs }),
  };
}
