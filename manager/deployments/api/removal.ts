import { implement } from '#proto/api/routes.ts';
import type { StackDanger, StackRemovalView } from '#proto/api/stacks.ts';
import { ShoalError } from '#proto/base/errors.ts';
import type { Route } from '#proto/http/router.ts';
import { type ApiRequest, boolQuery, json } from '#proto/http/types.ts';
import { acceptanceOf } from '#proto/types/acceptance.ts';
import { shortName } from '#proto/types/stacks.ts';
import type { Handlers } from '../../api/handlers.ts';
import type { ClusterApiModules } from '../../api/manager.ts';
import { acceptedBy, refuseDangers, withAccepted } from '../../control/acceptance.ts';
import { stackVersionOf } from '../../control/planned-on.ts';
import { versionOf } from '../../orchestrator/secret-versions.ts';
import { ROW_KINDS } from '../../projects/names.ts';
import { type StoreView, wholeOf } from '../../store/view.ts';
import { isRotated } from '../control/rotated.ts';
import { awaitedSteps } from '../plan/spared.ts';
import { type Removal, removalOf, stoppingServicesOf } from '../removal/objects.ts';
import { pendingVolumesOf } from '../removal/volumes.ts';
import type { DeploymentManager } from './manager.ts';

/** Returns the routes that plan and make the removal of a stack. */
export function removalRoutes(
  { reads, writes }: Handlers<DeploymentManager>,
  { clock }: Pick<ClusterApiModules<DeploymentManager>, 'clock'>,
): Route[] {
  return [
    implement(
      'GET /shoal/stacks/{name}/removal',
      reads((view, request) => json(foundRemoval(view, request, clock.wallMs()))),
    ),
    implement(
      'DELETE /shoal/stacks/{name}',
      writes(async ({ control, store }, request) => {
        const { Dangers = [] } = foundRemoval(store.view(), request, clock.wallMs());
        refuseDangers(request.ref, withAccepted(Dangers, acceptedBy(request.query)));
        const removal = await control.deployments.remove(
          request.ref,
          boolQuery(request.query, 'volumes'),
          request.query.get('planned-on'),
        );
        return json(removalView(store.view(), removal, clock.wallMs()));
      }),
    ),
  ];
}

/** Throws NOT_FOUND if the caller sees nothing of the stack. */
function foundRemoval(view: StoreView, request: ApiRequest, nowMs: number): StackRemovalView {
  const { ref: stack } = request;
  const removal = removalOf(view, stack, boolQuery(request.query, 'volumes'));
  const Dangers = lostSecrets(view, removal);
  const shown = { ...removalView(view, removal, nowMs), ...(Dangers.length > 0 && { Dangers }) };
  const { Objects, Kept, Pending } = shown;
  const count = Objects.length + Kept.length + Pending.length + removal.deployments.length;
  if (count > 0 || view.stacks.get(stack) !== undefined)
    return { ...shown, PlannedOn: stackVersionOf(view, stack) };
  throw new ShoalError('NOT_FOUND', `stack ${stack} not found: see "shoal stack ls"`);
}

/** The data that stays may be of no use without a key that no file has. */
function lostSecrets(view: StoreView, { stack, secrets, kept }: Removal): StackDanger[] {
  if (!kept.some(({ kind }) => kind === 'volume')) return [];
  return secrets
    .filter(
      (current) =>
        versionOf(current.spec) === undefined && isRotated(view, { stack, kind: 'secret', current }),
    )
    .map(({ spec }) => ({
      Key: `secrets.${shortName(stack, spec.name)}`,
      Message: 'the rotated value is deleted, while the volumes stay. Make sure that you have a copy of it',
      Accept: acceptanceOf('rotated-value', shortName(stack, spec.name)),
    }));
}

function removalView(view: StoreView, removal: Removal, nowMs: number): StackRemovalView {
  const row = view.stacks.get(removal.stack);
  const steps = view.deployments
    .unfinishedOf(removal.stack)
    .flatMap((each) => awaitedSteps(view, each, nowMs));
  const Reason = `it may be migrating data, and stops halfway. To let it finish, run "shoal stack wait ${removal.stack}" first`;
  const named = ROW_KINDS.flatMap((Kind) =>
    removal[`${Kind}s`].map(({ spec }) => ({
      Kind,
      Name: spec.name,
      ...(Kind === 'service' && steps.some(({ name }) => name === spec.name) && { Reason }),
    })),
  );
  const volumes = removal.volumes.map(({ id, copies }) => ({
    Kind: 'volume' as const,
    Name: id,
    SizeBytes: copies.reduce((sum, { folder }) => sum + (folder?.sizeBytes ?? 0), 0),
  }));
  const pending = [
    ...stoppingServicesOf(view, removal.stack).map(({ spec }) => ({
      Kind: 'service' as const,
      Name: spec.name,
    })),
    ...(row ? pendingVolumesOf(wholeOf(view), row, nowMs) : []).map(({ name, obstacle }) => ({
      Kind: 'volume' as const,
      Name: name,
      ...(obstacle && { Reason: obstacle }),
    })),
  ];
  return {
    Objects: [...named, ...volumes],
    Kept: removal.kept.map(({ kind, name, reason }) => ({ Kind: kind, Name: name, Reason: reason })),
    Pending: pending,
    ...(row?.removal && { Removing: true }),
    ...(row?.preview && { Preview: { Name: row.preview.name, Of: row.preview.of } }),
  };
}
