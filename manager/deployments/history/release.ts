import { ACCEPT_LABEL } from '#proto/types/acceptance.ts';
import type { LabelMap, ServiceSpec } from '#proto/types/specs.ts';
import { revisionsOf } from '../../control/revisions.ts';
import { rotatedVersionOf, withReferences } from '../../orchestrator/secret-versions.ts';
import { isUnchanged } from '../../orchestrator/wanted-spec.ts';
import type { StoreView } from '../../store/view.ts';
import {
  declaredLabelsOf,
  fileLabelsOf,
  hasRouteFor,
  isLasting,
  isMaintenance,
} from '../control/set-by-hand.ts';
import type { HistoryEntry } from './history.ts';

/*
 * A release is what a rollback restores of a deployment. The rest are decisions of operators, and stays as it is today: replicas,
 * maintenance, protections that were set by hand, and rotated secrets and configs. Pure.
 */

/** Returns the specs of a deployment with today's replicas, maintenance and rotations, and with the protections of its files. */
export function releaseSpecsOf(
  view: StoreView,
  stack: string,
  { number, specs, stored }: Pick<HistoryEntry, 'number' | 'specs' | 'stored'>,
): ServiceSpec[] {
  return specs.map((spec) => {
    const present = view.services.byName(spec.name)?.spec;
    const declared =
      (stored && fileLabelsOf(stored, spec.name)) ?? declaredLabelsOf(view, stack, spec.name, number)[0];
    const ofFiles = declared ? withLabelsFrom(spec, declared, isLasting) : spec;
    const rotated = withReferences(ofFiles, ({ id }) => rotatedVersionOf(view, id));
    if (present === undefined) return withoutRepeat(view, stack, rotated);
    const isScaled = present.mode.kind === 'replicated' && spec.mode.kind === 'replicated';
    return {
      ...withLabelsFrom(rotated, present.labels, isOfToday),
      ...(isScaled && { mode: present.mode }),
    };
  });
}

/** A step that was removed comes back without replicas, because its tasks would run again. A job is created without a run. */
function withoutRepeat(view: StoreView, stack: string, spec: ServiceSpec): ServiceSpec {
  const entries = view.deployments.byStack(stack).flatMap(({ status }) => status.changed);
  const removal = entries.findLast(({ name, action }) => name === spec.name && action === 'remove');
  return spec.mode.kind === 'replicated' && removal?.wasStep
    ? { ...spec, mode: { ...spec.mode, replicas: 0 } }
    : spec;
}

/** Scaling may have needed an acceptance. */
function isOfToday(label: string): boolean {
  return isMaintenance(label) || label === ACCEPT_LABEL;
}

/** Whether an entry of the history has changed more than the decisions of operators. A deployment of files always counts. */
export function isRelease(
  view: StoreView,
  stack: string,
  { number, changed, stored }: HistoryEntry,
): boolean {
  if (stored !== undefined) return true;
  return changed.some(({ service, revision }) => {
    const previous = revisionsOf(view, service).findLast(
      ({ specVersion }) => specVersion < revision.specVersion,
    );
    if (previous === undefined) return true;
    const [before, after] = releaseSpecsOf(view, stack, { number, specs: [previous.spec, revision.spec] });
    return !isUnchanged({ spec: before as ServiceSpec }, after as ServiceSpec);
  });
}

/** Replaces the chosen labels of a spec by those of `source`. */
function withLabelsFrom(
  spec: ServiceSpec,
  source: LabelMap | undefined,
  isChosen: (label: string) => boolean,
): ServiceSpec {
  const labels = [
    ...Object.entries(spec.labels ?? {}).filter(([label]) => !isChosen(label)),
    ...Object.entries(source ?? {}).filter(
      ([label]) => isChosen(label) && (!isLasting(label) || hasRouteFor(spec, label)),
    ),
  ];
  return { ...spec, labels: Object.fromEntries(labels) };
}
