import { messageOf } from '#proto/base/errors.ts';
import { changeNetwork, type NetlinkError } from '../../core/linux/net/rtnetlink.ts';
import type { Link, NetworkCommand } from '../plan/network-command.ts';
import { createTap } from '../tunnel/tap.ts';
import { macBytes } from './links.ts';
import { netlinkRequest } from './requests.ts';

/** Runs commands like changeNetwork(), and creates TAP devices, which netlink cannot. */
export async function changeWithTaps(
  netns: string | undefined,
  commands: readonly NetworkCommand[],
): Promise<(NetlinkError | undefined)[]> {
  const taps = new Map<NetworkCommand, NetlinkError | undefined>();
  for (const command of commands) {
    const tap = newTapOf(command);
    if (tap !== undefined) taps.set(command, addTap(netns, tap));
  }
  const others = commands.filter((command) => !taps.has(command));
  const results = (await changeNetwork(netns, others.map(netlinkRequest))).values();
  return commands.map((command) => (taps.has(command) ? taps.get(command) : results.next().value));
}

/** Returns the TAP device that the command creates. */
function newTapOf({ verb, object }: NetworkCommand): Link | undefined {
  return verb === 'add' && object.type === 'link' && object.driver?.kind === 'tun' ? object : undefined;
}

function addTap(netns: string | undefined, tap: Link): NetlinkError | undefined {
  try {
    createTap(tap.netns ?? netns ?? '/proc/thread-self/ns/net', tap.name, macBytes(tap.mac ?? ''));
    return undefined;
  } catch (error) {
    return { code: (error as NodeJS.ErrnoException).code ?? 'EIO', message: messageOf(error) };
  }
}
