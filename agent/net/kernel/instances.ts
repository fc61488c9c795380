import type { Clock } from '#proto/base/clock.ts';
import { messageOf } from '#proto/base/errors.ts';
import type { Log } from '#proto/base/log.ts';
import { linuxFirewallPrograms } from '../../core/linux/net/firewall-programs.ts';
import type { NamespaceFailure } from '../apply.ts';
import { DataPlane } from '../data-plane.ts';
import { devicesToTrust } from '../firewalld.ts';
import { adaptFirewalls } from '../firewalls.ts';
import type { NetMachine } from '../net-machine.ts';
import { setLink } from '../plan/items.ts';
import { type InstanceNames, instanceNames } from '../plan/names.ts';
import type { Link } from '../plan/network-command.ts';
import { RESOLVER_ADDRESS } from '../plan/sandbox.ts';
import { findObstacle } from '../plan/state/obstacles.ts';
import { deleteTable } from '../plan/table.ts';
import { resolverPortsOf } from '../resolve.ts';

/* Network objects of daemons with other data roots on this machine. A daemon leaves its network in place when it stops. */

export interface InstanceModules {
  readonly clock: Clock;
  readonly log: Log;
  readonly machine: NetMachine;
}

/** A path that cannot exist, used as a namespace directory without namespaces. */
const NO_NAMESPACES = '/proc/self/no-namespaces';

/** Removes an instance's devices, rules and tables, and the namespaces in `netnsDir`. Returns the first problem. */
export async function removeInstance(
  names: InstanceNames,
  {
    netnsDir = NO_NAMESPACES,
    bridges = [],
  }: { readonly netnsDir?: string; readonly bridges?: readonly string[] },
  modules: InstanceModules,
): Promise<string | undefined> {
  const { machine } = modules;
  using plane = new DataPlane({ names, netnsDir }, machine);
  plane.adopt();
  const facts = { names, netnsDir, ownNetns: machine.ownNetns, resolverPort: 53, addresses: [], lanMtu: 0 };
  const failures = await plane.apply({ facts, sandboxes: new Map(), locals: new Map() });
  const left = await machine.commands.loadNft(undefined, deleteTable(names.table));
  // A kernel may lack these families: ignore the errors.
  for (const family of ['ip6', 'bridge'] as const)
    await machine.commands.loadNft(undefined, deleteTable(names.table, family));
  const { problems } = await adaptFirewalls(
    { names, presence: 'leave', devices: devicesToTrust(names, bridges) },
    linuxFirewallPrograms(modules),
  );
  // Ignore a failure to load the empty plan's table: the table was deleted above anyway.
  const failure = failures.find(({ keepsOldRules }) => !keepsOldRules);
  return failure?.message ?? left ?? problems[0];
}

/** Removes the network of a daemon that is gone for good. A failure is only logged: blocked changes report it later. */
export async function removeLeftovers(
  instance: string,
  bridges: readonly string[],
  modules: InstanceModules,
): Promise<void> {
  const names = instanceNames(instance);
  modules.log.warn('removing the network that a daemon with another data root has left', {
    table: names.table,
  });
  const err = await removeInstance(names, { bridges }, modules).catch(messageOf);
  if (err !== undefined) modules.log.warn('cannot remove the network of another daemon', { err });
}

/** Handles devices that block the creation of a device: removes leftovers, and names any other device in the error. */
export class Obstacles {
  readonly #names: InstanceNames;
  readonly #modules: InstanceModules;

  constructor(names: InstanceNames, modules: InstanceModules) {
    this.#names = names;
    this.#modules = modules;
  }

  /** Returns the failures with their real causes, and whether the change should be tried again at once. */
  async clear(
    failures: readonly NamespaceFailure[],
    resolverPort: number,
  ): Promise<{ readonly failures: readonly NamespaceFailure[]; readonly isCleared: boolean }> {
    const explained: NamespaceFailure[] = [];
    let isCleared = false;
    for (const failure of failures) {
      const result = failure.blocked && (await this.#clearFor(failure.blocked, resolverPort));
      isCleared ||= result === true;
      explained.push(typeof result === 'string' ? { ...failure, message: result } : failure);
    }
    return { failures: explained, isCleared };
  }

  /** Returns true if the obstacle is gone, else its description, if it is known. */
  async #clearFor(link: Link, resolverPort: number): Promise<true | string | undefined> {
    const { commands } = this.#modules.machine;
    const links = await commands.query(undefined, ['ip', '-j', '-d', 'link', 'show']);
    const isRunning = (other: InstanceNames): boolean => this.#isRunning(other, resolverPort);
    const obstacle = findObstacle(link, { links, names: this.#names, isRunning });
    if (obstacle === undefined) return undefined;
    if (obstacle.kind === 'in use') return `cannot create the device ${link.name}: ${obstacle.reason}`;
    if (obstacle.kind === 'leftover') await removeLeftovers(obstacle.instance, [], this.#modules);
    else await commands.change(undefined, [setLink({ name: link.name, group: this.#names.insideGroup })]);
    return true;
  }

  /** Whether another daemon runs, judged by its resolver's socket, which systemd keeps open even during a restart. */
  #isRunning(other: InstanceNames, ownPort: number): boolean {
    const ports = resolverPortsOf(other).filter((port) => port !== ownPort);
    const sockets = this.#modules.machine.openSockets('udp');
    return sockets.some(({ address, port }) => address === RESOLVER_ADDRESS && ports.includes(port));
  }
}
