import { routedSubnets } from '#agent/core/linux/net/routes.ts';
import type { InitRequest, SourcedRestore } from '#manager/api/convert/swarm-requests.ts';
import type { Store } from '#manager/store/view.ts';
import type { Clock } from '#proto/base/clock.ts';
import { unlessLate } from '#proto/base/wake.ts';
import type { NodeId } from '#proto/types/ids.ts';
import { newSwarm } from '../founding.ts';
import { restore } from '../restoring.ts';
import type { SwarmMembership } from './swarm-membership.ts';

const DESCRIBED_MS_MAX = 10_000;

/** Creates a swarm with this node as its first manager. A failure leaves nothing behind. */
export function initSwarm(membership: SwarmMembership, request: InitRequest): Promise<NodeId> {
  const { modules } = membership;
  return membership.change(() =>
    membership.enter(request, { founding: true }, async (settings) => {
      const { nodeId, identity, changes } = await newSwarm(request, modules, routedSubnets());
      await modules.identity.adopt(identity);
      const beginning = { start: { kind: 'bootstrap' }, firstChanges: () => changes } as const;
      const { manager } = await membership.start(settings, { beginning });
      if (manager.current) await awaitDescription(manager.current.store, nodeId, modules.clock);
      return nodeId;
    }),
  );
}

/** A client's next request may create a network, whose subnet must avoid the routes in the node's description. */
async function awaitDescription(store: Store, nodeId: NodeId, clock: Clock): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const check = (): void => {
    if (store.view().nodes.get(nodeId)?.description !== undefined) resolve();
  };
  const unsubscribe = store.subscribe(check);
  check();
  await unlessLate(promise, DESCRIBED_MS_MAX, clock);
  unsubscribe();
}

/** Restores a swarm from a backup with this node as its only manager. A failure leaves nothing behind. */
export function restoreSwarm(
  membership: SwarmMembership,
  request: SourcedRestore,
  backup: AsyncIterable<Uint8Array>,
): Promise<NodeId> {
  const { modules } = membership;
  return membership.change(() =>
    membership.enter(request, { founding: true }, async (settings) => {
      const opts = {
        stateDir: modules.folder.raft,
        settings,
        availability: request.availability,
        source: request.source,
      };
      const { nodeId, identity, firstChanges } = await restore(opts, backup, modules);
      await modules.identity.adopt(identity);
      await membership.start(settings, { beginning: { start: { kind: 'restart' }, firstChanges } });
      return nodeId;
    }),
  );
}
