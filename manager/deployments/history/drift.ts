import type { DriftView } from '#proto/api/releases.ts';
import { memoize } from '#proto/base/memoize.ts';
import type { Deployment } from '#proto/types/deployment.ts';
import type { Service } from '#proto/types/objects.ts';
import { isOneOff } from '#proto/types/settings/read.ts';
import type { ServiceSpec } from '#proto/types/specs.ts';
import { revisionsOf } from '../../control/revisions.ts';
import { rotatedVersionOf, withReferences } from '../../orchestrator/secret-versions.ts';
import { isOfShoalDeploy, servicesOfStack } from '../../orchestrator/stacks.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { withLabelsSetByHand } from '../control/set-by-hand.ts';
import { type Declaration, declarationsOf } from './declarations.ts';
import { fieldChanges } from './fields.ts';
import { releaseSpecsOf } from './release.ts';

/*
 * Drift is a change by hand that the next deployment would undo. The decisions of operators are none: replicas, a stop,
 * maintenance, a rotation, and a protection that outlasts deployments. Pure.
 */

type Difference = Pick<DriftView, 'Change' | 'Deployment' | 'Fields' | 'Authors'>;

/** Returns the drift of all stacks that the view has. */
export function allDriftOf(view: StoreView): DriftView[] {
  const stacks = new Set([...view.deployments.all()].map(({ stack }) => stack));
  // A viewer's specs have marks in place of values. The result has only the names of settings.
  return [...stacks].sort().flatMap((stack) => driftOf(wholeOf(view), stack));
}

/** Returns the services that differ from their deployments; none during a deployment, or for a stack of `docker stack deploy`. */
export function driftOf(view: StoreView, stack: string): DriftView[] {
  const services = servicesOfStack(view, stack).filter(({ spec }) => !isOneOff(spec));
  const good = view.deployments.byStack(stack).filter(({ status }) => status.result === 'succeeded');
  const whole = good.findLast(({ spec }) => !spec.keepsOthers) ?? good[0];
  if (whole === undefined || view.deployments.unfinishedOf(stack).length > 0) return [];
  if (!services.some((service) => isOfShoalDeploy(view, service))) return [];
  const declared = declarationsOf(view, stack);
  const ofPresent = services.flatMap((service) => {
    const own = declared.get(service.spec.name);
    const difference = own ? changeOf(view, service, own) : additionOf(view, service, whole);
    return difference ? { Stack: stack, Service: service.spec.name, ...difference } : [];
  });
  const ofRemoved = [...declared].flatMap(([name, own]): DriftView[] => {
    const { deployment } = own.at(-1) as Declaration;
    if (view.services.byName(name) !== undefined || !isStillWanted(view, name, deployment)) return [];
    return [
      {
        Stack: stack,
        Service: name,
        Change: 'removed',
        Deployment: deployment.number,
        Fields: [],
        Authors: [],
      },
    ];
  });
  return [...ofPresent, ...ofRemoved];
}

/** Returns the drift that a deployment of files would end, also if it changes no service because the files now have the same. */
export function driftEndedBy(
  view: StoreView,
  { stack, spec }: Pick<Deployment, 'stack' | 'spec'>,
): DriftView[] {
  const isCovered = ({ Service, Change }: DriftView): boolean =>
    spec.services.some(({ name }) => name === Service) ||
    (!spec.keepsOthers && (Change === 'added' || !spec.inactive?.includes(Service)));
  return spec.restores === undefined ? driftOf(view, stack).filter(isCovered) : [];
}

function isStillWanted(view: StoreView, name: string, { stack, number, status }: Deployment): boolean {
  const removes = ({ status: { changed, result } }: Deployment): boolean =>
    result !== 'rolled-back' && changed.some((each) => each.name === name && each.action === 'remove');
  return (
    status.result === 'succeeded' &&
    !view.deployments.byStack(stack).some((each) => each.number > number && removes(each))
  );
}

/** An older service that no deployment names was kept on purpose, as by `--keep-orphans`. */
function additionOf(view: StoreView, service: Service, whole: Deployment): Difference | undefined {
  if (service.createdAtMs <= whole.createdAtMs) return undefined;
  const [first] = view.revisionsOf(service.id);
  const Authors = first?.number === 1 && first.author !== undefined ? [first.author] : [];
  return { Change: 'added', Deployment: whole.number, Fields: [], Authors };
}

/** The status is read every few seconds, and a comparison with all revisions of a service takes milliseconds. */
const knownChanges = memoize(
  new WeakMap<ServiceSpec, WeakMap<Deployment, readonly Difference[]>>(),
  () => new WeakMap(),
);

function changeOf(view: StoreView, service: Service, own: readonly Declaration[]): Difference | undefined {
  const compare = (): Difference[] => [compared(view, service, own) ?? []].flat();
  return memoize(knownChanges(service.spec), compare)((own[0] as Declaration).deployment)[0];
}

function compared(view: StoreView, service: Service, own: readonly Declaration[]): Difference | undefined {
  const { stack, number } = (own.at(-1) as Declaration).deployment;
  const stored = new Set(view.deployments.byStack(stack).map((each) => each.number));
  const isByHand = ({ deployment = 0 }: { readonly deployment?: number }): boolean =>
    deployment > number && !stored.has(deployment);
  if (!view.revisionsOf(service.id).some(isByHand)) return undefined;
  const [Fields = []] = own
    .map((each) => fieldsBetween(view, expectedSpecOf(view, each), service.spec))
    .sort((a, b) => a.length - b.length);
  if (Fields.length === 0) return undefined;
  const revisions = revisionsOf(view, service);
  const steps = revisions.flatMap((each, at) => {
    const before = revisions[at - 1];
    const isUndone = each.isRollback || revisions[at + 1]?.isRollback;
    if (before === undefined || isUndone || !isByHand(each)) return [];
    return { author: each.author, fields: fieldsBetween(view, before.spec, each.spec) };
  });
  const authors = Fields.flatMap(
    (field) => steps.findLast(({ fields }) => fields.includes(field))?.author ?? [],
  );
  return { Change: 'changed', Deployment: number, Fields, Authors: [...new Set(authors)] };
}

/** Returns the spec that a rollback to the deployment would write. */
function expectedSpecOf(view: StoreView, { deployment, spec }: Declaration): ServiceSpec {
  const { stack, number } = deployment;
  const specs = releaseSpecsOf(view, stack, { number, specs: [spec], stored: deployment });
  return withLabelsSetByHand(view, stack, specs, { readsFiles: false }).services[0] as ServiceSpec;
}

/** A rotation leaves jobs with the old version, so versions count only after it is applied to both specs. */
function fieldsBetween(view: StoreView, before: ServiceSpec, after: ServiceSpec): string[] {
  const rotated = (spec: ServiceSpec): ServiceSpec =>
    withReferences(spec, ({ id }) => rotatedVersionOf(view, id));
  return fieldChanges(view, rotated(before), rotated(after), () => '').map(({ Field }) => Field);
}
