import type { Clock } from '#proto/base/clock.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { ownAddresses } from '../addresses.ts';
import type { SwarmSettings } from '../swarm-settings.ts';
import type { SwarmMembership } from './swarm-membership.ts';

/*
 * A copy of a node, such as a cloned virtual machine, starts with the node's key but at another address. So does a node with
 * a new DHCP lease. To tell them apart, the daemon probes its former address: if it is a copy, the original answers there.
 */

const CHECK_EVERY_MS = 15_000;
/** The former address may belong to an unrelated machine by now, so a daemon probes it for one day only. */
const CHECKS_MAX = 86_400_000 / CHECK_EVERY_MS;

/** This node is a copy of another node that is running. */
export class CopiedNodeError extends ShoalError {
  constructor({ opts, certified }: SwarmMembership, original: string) {
    super(
      'CONFLICT',
      `this machine is a copy of node ${certified?.nodeId}, which runs at ${original}: ${opts.dataRoot} was cloned with that node's identity, and is not used in the swarm. ` +
        'To add this machine as a node of its own, run "docker swarm leave --force" here, then "docker swarm join"',
    );
  }
}

/** Throws CopiedNodeError if another machine has this node's identity. Stop the services first, or they might answer. */
export async function refuseCopy(membership: SwarmMembership, settings: SwarmSettings): Promise<void> {
  // Behind NAT, a copy keeps the router's address as its advertised host, and that address leads to the original.
  const routed = settings.advertiseDevice === undefined ? settings.advertiseHost : undefined;
  for (const host of [settings.formerHost, routed])
    if (isForeign(host) && (await membership.isThisNodeAt({ host, port: settings.peerPort })))
      throw new CopiedNodeError(membership, host);
}

/** Keeps probing the former address, as the original may have been off. If the original answers, stops the services. */
export async function watchForOriginal(
  membership: SwarmMembership,
  clock: Pick<Clock, 'sleep'>,
): Promise<void> {
  const { stopping, modules } = membership;
  for (let checks = 0; checks < CHECKS_MAX && !stopping.aborted; checks++) {
    await clock.sleep(CHECK_EVERY_MS, stopping).catch(() => undefined);
    await maybeGiveWay(membership).catch((err: unknown) => {
      modules.log.error('this node has stopped its part in the swarm', { err });
    });
  }
}

async function maybeGiveWay(membership: SwarmMembership): Promise<void> {
  const { state, stopping, modules } = membership;
  if (state.kind !== 'active') return;
  const { formerHost: host, ...settings } = state.settings;
  if (!isForeign(host) || !(await membership.isThisNodeAt({ host, port: settings.peerPort }))) return;
  await membership.change(async () => {
    if (membership.state !== state || stopping.aborted) return;
    await membership.stop();
    await refuseCopy(membership, state.settings);
    // No answer with the services stopped, so this node had answered itself: a router forwards the former address to it.
    await modules.folder.write(settings);
    await membership.start(settings);
  });
}

function isForeign(host: string | undefined): host is string {
  return host !== undefined && !host.startsWith('127.') && !ownAddresses().includes(host);
}
