import { type LinkRow, rows } from '../kernel.ts';
import { type InstanceNames, instanceNames } from '../names.ts';
import type { Link } from '../network-command.ts';

/* Why the kernel refuses to create a device: another one has its name, or its VXLAN id and UDP port. */

export type Obstacle =
  /** An existing bridge without ports, assumed to be meant for this network (`com.docker.network.bridge.name`). */
  | { readonly kind: 'empty bridge' }
  /** A device of another Shoal daemon, which neither runs nor has containers. */
  | { readonly kind: 'leftover'; readonly instance: string }
  | { readonly kind: 'in use'; readonly reason: string };

export interface ObstacleFacts {
  /** ip -j -d link show, in the node's namespace. */
  readonly links: string;
  readonly names: InstanceNames;
  readonly isRunning: (names: InstanceNames) => boolean;
}

const OTHER_PORT = "found the swarm with another port ('docker swarm init --data-path-port')";

/** Returns the obstacle that prevents the creation of a device; undefined if it cannot be identified. */
export function findObstacle(wanted: Link, facts: ObstacleFacts): Obstacle | undefined {
  const links = rows<LinkRow>(facts.links);
  const holder = links.find((row) => excludes(row, wanted));
  if (holder === undefined) return hiddenObstacle(wanted);
  const instance = instanceOwning(holder, links);
  if (instance === undefined) return foreignObstacle(wanted, holder, links);
  const other = instanceNames(instance);
  if (other.table === facts.names.table) return undefined;
  const has = `${holding(holder, wanted)} and belongs to another Shoal daemon`;
  if (facts.isRunning(other)) return inUse(`${has}, which runs on this machine: stop that daemon`);
  if (!hasContainers(other, links)) return { kind: 'leftover', instance };
  return inUse(
    `${has} with another data-root and exec-root, which is stopped and still has containers: ` +
      'start that daemon and stop its containers, or restart the machine',
  );
}

function excludes({ ifname, linkinfo }: LinkRow, { name, netns, driver }: Link): boolean {
  if (netns === undefined && ifname === name) return true;
  const { id, port } = linkinfo?.info_data ?? {};
  return (
    driver?.kind === 'vxlan' && linkinfo?.info_kind === 'vxlan' && id === driver.id && port === driver.port
  );
}

function holding({ ifname }: LinkRow, { name, driver }: Link): string {
  if (ifname === name || driver?.kind !== 'vxlan') return `the device ${ifname} exists already`;
  return `the device ${ifname} has VXLAN id ${driver.id} at UDP port ${driver.port}`;
}

/** No visible device conflicts, but a VXLAN device that was moved to another namespace still holds its id in this one. */
function hiddenObstacle({ driver }: Link): Obstacle | undefined {
  if (driver?.kind !== 'vxlan') return undefined;
  return inUse(
    `a device in another network namespace has VXLAN id ${driver.id} at UDP port ${driver.port}, for example one ` +
      `of a Docker daemon in swarm mode: let that daemon leave its swarm, or ${OTHER_PORT}`,
  );
}

function foreignObstacle(wanted: Link, holder: LinkRow, links: readonly LinkRow[]): Obstacle {
  const has = `${holding(holder, wanted)} and does not belong to Shoal`;
  if (wanted.driver?.kind !== 'bridge')
    return inUse(`${has}: delete it ('ip link del ${holder.ifname}'), or ${OTHER_PORT}`);
  const isEmpty =
    holder.linkinfo?.info_kind === 'bridge' && links.every((row) => row.master !== holder.ifname);
  return isEmpty ? { kind: 'empty bridge' } : inUse(`${has}: choose another name for the bridge`);
}

function inUse(reason: string): Obstacle {
  return { kind: 'in use', reason };
}

/** Returns the instance that owns a device's interface group. Candidates come from device names like `mesh-<instance>`. */
function instanceOwning(holder: LinkRow, links: readonly LinkRow[]): string | undefined {
  const tags = links.flatMap(({ ifname }) => /^(?:mesh|shoal)-(.+)$/.exec(ifname)?.[1] ?? []);
  return ['', ...tags].find((tag) => {
    const { insideGroup, meshGroup } = instanceNames(tag);
    return [insideGroup, meshGroup].includes(Number(holder.group));
  });
}

function hasContainers({ insideGroup, translator }: InstanceNames, links: readonly LinkRow[]): boolean {
  const own = links.filter((row) => Number(row.group) === insideGroup && row.ifname !== translator.ipv6);
  return own.some(
    ({ ifname, linkinfo }) => linkinfo?.info_kind === 'veth' || links.some((row) => row.master === ifname),
  );
}
