import type { Clock } from '#proto/base/clock.ts';
import { type InterfaceAddresses, withCurrentAddresses } from '../swarm-settings.ts';
import { CopiedNodeError } from './copied-node.ts';
import { startAgain } from './restart.ts';
import { type SwarmState, settingsOf } from './state.ts';
import type { SwarmMembership } from './swarm-membership.ts';

/** Time between two checks of the machine's addresses. */
const CHECK_EVERY_MS = 5_000;

export interface FollowAddressesModules {
  readonly clock: Pick<Clock, 'sleep'>;
  /** Returns the addresses that the machine has now. */
  readonly addresses: () => InterfaceAddresses;
}

/**
 * Starts the swarm services anew when the machine's address has changed, so that other nodes reach this one at its new
 * address. Tasks continue. A failed start is repeated, unless this node is a copy. Returns when the daemon stops.
 */
export async function followAddresses(
  membership: SwarmMembership,
  { clock, addresses }: FollowAddressesModules,
): Promise<void> {
  const { stopping, modules } = membership;
  let failed: SwarmState | undefined;
  while (!stopping.aborted) {
    await clock.sleep(CHECK_EVERY_MS, stopping).catch(() => undefined);
    try {
      await membership.change(() => maybeMove(membership, addresses(), failed));
    } catch (error) {
      failed = error instanceof CopiedNodeError ? undefined : membership.state;
      modules.log.error('cannot use the new address of this machine in the swarm', { err: error });
    }
  }
}

/** Restarts the services if the machine's addresses have changed, or if the last such restart has failed. */
async function maybeMove(
  membership: SwarmMembership,
  now: InterfaceAddresses,
  failed: SwarmState | undefined,
): Promise<void> {
  const { state, modules, stopping } = membership;
  const settings = settingsOf(state);
  const isRetry = state.kind === 'error' && state === failed;
  if (stopping.aborted || settings === undefined || (state.kind !== 'active' && !isRetry)) return;
  const current = withCurrentAddresses(settings, now);
  const { advertiseHost: to, dataPathAddr } = current;
  const { advertiseHost: from } = settings;
  if (!isRetry && from === to && dataPathAddr === settings.dataPathAddr) return;
  if (!isRetry) modules.log.warn('the address of this machine has changed', { from, to });
  await modules.folder.write(current);
  await membership.stop();
  // If the daemon is stopping, its next start uses the addresses that were just stored.
  if (!stopping.aborted) await startAgain(membership, current);
}
