import { ShoalError } from '#proto/base/errors.ts';
import { formatPlatform, HOST_PLATFORM } from '#proto/image/platform.ts';
import type { Caller } from '#proto/types/access/caller.ts';
import { countsAsManager, mayUseManagers } from '#proto/types/access/confinement.ts';
import { type Grant, hasRole } from '#proto/types/access/rights.ts';
import type { Node } from '#proto/types/objects.ts';
import { nodeSettingsOf } from '#proto/types/settings/read.ts';
import { isOlderEngine } from '#proto/types/version.ts';
import { barringConditions } from '#scheduler/conditions.ts';
import { NodeLoad } from '#scheduler/node-load.ts';
import { nameOf } from '../../api/node-call.ts';
import { countedUsage } from '../../leader/usage-counters.ts';
import type { StoreView } from '../../store/view.ts';
import type { Builder } from '../plan/images/builder.ts';

/** An older worker would keep the images that it builds to itself. */
const WORKERS_BUILD_SINCE = '0.7.0';

/** Returns the workers that take the builds of members, also those that are down. */
export function buildWorkers({ nodes }: StoreView): Node[] {
  return [...nodes.all()].filter(
    (node) =>
      !countsAsManager(node) &&
      node.description !== undefined &&
      !isOlderEngine(node.description.engine.version, WORKERS_BUILD_SINCE),
  );
}

/**
 * Whether all builds of a caller may run on a manager. A connection must go to its node before it names a project, so one
 * project without the exception `managers` decides.
 */
export function buildsOnManagers(view: StoreView, { rights }: Caller): boolean {
  if (rights.isAdministrator || buildWorkers(view).length === 0) return true;
  return rights.grants.every((grant) => !allowsBuilds(grant) || mayUseManagers(view, grant.project));
}

function allowsBuilds(grant: Grant): boolean {
  return hasRole({ isAdministrator: false, grants: [grant] }, 'deployer');
}

/** Returns the caller with only the projects that have the exception `managers`; undefined if it builds in none of them. */
export function limitedToManagerProjects(view: StoreView, caller: Caller): Caller | undefined {
  const grants = [...view.projects.all()]
    .filter(({ id }) => mayUseManagers(view, id) && hasRole(caller.rights, 'deployer', id))
    .map(({ id }): Grant => ({ project: id, role: 'deployer' }));
  return grants.length === 0 ? undefined : { ...caller, rights: { ...caller.rights, grants } };
}

/** Describes this manager and other nodes. `without` has the ids of the nodes that have not responded. */
export async function describeBuilders(
  view: StoreView,
  nodes: readonly Node[],
  { nodeId, without }: { readonly nodeId: string; readonly without: readonly string[] },
): Promise<{ readonly local: Builder; readonly others: Builder[] }> {
  const self = [...view.nodes.managers.all()].find(({ id }) => id === nodeId);
  if (self === undefined) throw new ShoalError('UNAVAILABLE', 'this node is not a manager yet: try again');
  const usage = await countedUsage(view);
  const describe = (node: Node): Builder => ({
    id: node.id,
    name: nameOf(node),
    platform: formatPlatform(node.description?.platform ?? HOST_PLATFORM),
    isBuilder: nodeSettingsOf(node.spec).isBuilder,
    isAvoided: node.spec.availability === 'drain' || barringConditions(node).length > 0,
    isReachable: node.id === nodeId || (isUp(node) && !without.includes(node.id)),
    roomBytes: node.description
      ? new NodeLoad(node, usage.nodes.of(node.id), view.memoryEstimates).roomBytes
      : 0,
  });
  return { local: describe(self), others: nodes.filter(({ id }) => id !== nodeId).map(describe) };
}

function isUp(node: Node): boolean {
  const { status, manager } = node;
  if (status.state === 'down') return false;
  return !countsAsManager(node) || (manager !== undefined && manager.reachability !== 'unreachable');
}
