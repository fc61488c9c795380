import { joinCluster } from '#agent/session/join.ts';
import type { JoinRequest } from '#manager/api/convert/swarm-requests.ts';
import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { LATE, unlessLate } from '#proto/base/wake.ts';
import { managerAddress } from '../addresses.ts';
import type { SwarmServices } from '../swarm-services.ts';
import type { SwarmSettings } from '../swarm-settings.ts';
import type { SwarmMembership } from './swarm-membership.ts';

const ANSWER_MS_MAX = 20_000;
const JOIN_TIMEOUT =
  'Timeout was reached before node joined. The attempt to join the swarm will continue in the background. Use the "docker info" command to see the current swarm status of your node.';

/**
 * Joins a swarm. Resolves once the first session with a manager has begun, because a client's next request may refer to this
 * node. Throws UNAVAILABLE if that takes longer than `ANSWER_MS_MAX`; the join then continues in the background.
 */
export function joinSwarm(membership: SwarmMembership, request: JoinRequest): Promise<void> {
  const joined = membership.change(() =>
    membership.enter(request, {}, (settings) => joinWith(membership, request, settings)),
  );
  const inSession = joined.then(({ agent }) => agent.membership.session.begun);
  return withTimeout(inSession, membership.modules.clock);
}

async function joinWith(
  membership: SwarmMembership,
  { joinToken: token, availability, remoteAddrs: asked }: JoinRequest,
  settings: SwarmSettings,
): Promise<SwarmServices> {
  const { folder, identity, log } = membership.modules;
  const remoteAddrs = asked.map(managerAddress);
  await joinCluster(
    { remoteAddrs, token, availability },
    { identity, dir: folder.path, log },
    membership.stopping,
  );
  return membership.start(settings, { remoteAddrs });
}

async function withTimeout(joined: Promise<void>, clock: Pick<Clock, 'timer'>): Promise<void> {
  if ((await unlessLate(joined, ANSWER_MS_MAX, clock)) === LATE)
    throw new ShoalError('UNAVAILABLE', JOIN_TIMEOUT);
}
