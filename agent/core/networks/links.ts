import { codeOf, invalid, ShoalError } from '#proto/base/errors.ts';
import type { Container } from '../containers/container.ts';
import type { ContainerSet } from '../containers/container-set.ts';
import type { HostConfig } from '../containers/container-types.ts';
import type { ContainerSpec, LinkRecord } from '../containers/record.ts';
import type { ContainerConfig } from '../image/container-config.ts';
import type { LinkedHost } from './etc-files.ts';
import { parsePort } from './ports.ts';

/*
 * Links between containers on Docker's default bridge, which has no DNS: `docker run --link db:alias` adds the
 * address and environment of `db` to the new container. On user-defined networks a link only adds a DNS name.
 */

/** Parses `db:alias`, `db`, or `/db:/web/alias` as `docker inspect` prints it. */
export function parseLink(text: string): { name: string; alias: string } {
  const parts = text.split(':');
  const [name = '', alias = name] = parts;
  if (name === '' || alias === '' || parts.length > 2) throw invalid(`bad format for links: ${text}`);
  return { name: name.replace(/^\//, ''), alias: alias.slice(alias.lastIndexOf('/') + 1) };
}

/** Returns the container name for each alias, for links on a user-defined network. */
export function linkNames(links: readonly string[] | null | undefined): Record<string, string> {
  return Object.fromEntries((links ?? []).map(parseLink).map(({ name, alias }) => [alias, name]));
}

/** Returns the links of a new container. Throws INVALID_ARGUMENT if a linked container does not exist. */
export function resolveLinks(
  { Links, NetworkMode = 'bridge' }: HostConfig,
  containers: Pick<ContainerSet, 'find'>,
): LinkRecord[] {
  if (NetworkMode !== 'bridge') return [];
  return (Links ?? []).map((text) => {
    const { name, alias } = parseLink(text);
    return { containerId: linkable(name, containers).id, alias };
  });
}

function linkable(name: string, containers: Pick<ContainerSet, 'find'>): Container {
  try {
    return containers.find(name);
  } catch (error) {
    if (codeOf(error) !== 'NOT_FOUND') throw error;
    throw invalid(`could not get container for ${name}: No such container: ${name}`);
  }
}

/** A linked container with its alias and address. */
export interface LinkedContainer {
  readonly alias: string;
  readonly address: string;
  readonly spec: Pick<ContainerSpec, 'name' | 'config'>;
}

/** Returns the running containers that a container links to. */
export function runningLinks(
  { links = [] }: Pick<ContainerSpec, 'links'>,
  containers: Pick<ContainerSet, 'get'>,
): LinkedContainer[] {
  return links.flatMap(({ containerId, alias }) => {
    const other = containers.get(containerId);
    const address = other && bridgeAddress(other);
    return other && address ? [{ alias, address, spec: other.spec }] : [];
  });
}

/** Like `runningLinks`, for a starting container. As with Docker, throws INTERNAL if a linked container is not running. */
export function requireRunningLinks(
  spec: Pick<ContainerSpec, 'name' | 'links'>,
  containers: Pick<ContainerSet, 'get'>,
): LinkedContainer[] {
  const found = runningLinks(spec, containers);
  const missing = (spec.links ?? []).find((link) => !found.some(({ alias }) => alias === link.alias));
  if (missing === undefined) return found;
  const name = containers.get(missing.containerId)?.name ?? missing.containerId;
  throw new ShoalError(
    'INTERNAL',
    `Cannot link to a non running container: /${name} AS /${spec.name}/${missing.alias}`,
  );
}

function bridgeAddress({ spec, run }: Container): string | undefined {
  const networkId = spec.endpoints['bridge']?.networkId;
  const on = run.sandbox?.attachments.find((attachment) => attachment.networkId === networkId);
  return on?.address.split('/')[0];
}

/** Returns the /etc/hosts entries of linked containers: alias, hostname and container name. */
export function linkedHosts(linked: readonly LinkedContainer[]): LinkedHost[] {
  return linked.map(({ alias, address, spec: { name, config } }) => ({
    address,
    names: [...new Set([alias, config.Hostname ?? '', name])].filter(Boolean),
  }));
}

/** Variables that are not copied from a linked container, because every container has its own. */
const OWN_VARIABLES = ['HOME', 'PATH'];

/** Returns the environment variables that describe the ports and environment of linked containers. */
export function linkVariables(name: string, linked: readonly LinkedContainer[]): string[] {
  return linked.flatMap((one) => {
    const prefix = one.alias.toUpperCase().replaceAll('-', '_');
    return [
      ...portVariables(prefix, one),
      `${prefix}_NAME=/${name}/${one.alias}`,
      ...environment(one.spec.config).map((entry) => `${prefix}_ENV_${entry}`),
    ];
  });
}

function portVariables(prefix: string, { address, spec }: LinkedContainer): string[] {
  const ports = Object.keys(spec.config.ExposedPorts ?? {})
    .map(parsePort)
    .sort(tcpFirst);
  const url = ({ protocol, containerPort }: Port): string => `${protocol}://${address}:${containerPort}`;
  const [first] = ports;
  return [
    ...(first ? [`${prefix}_PORT=${url(first)}`] : []),
    ...ports.flatMap((port) => {
      const own = `${prefix}_PORT_${port.containerPort}_${port.protocol.toUpperCase()}`;
      return [
        `${own}=${url(port)}`,
        `${own}_ADDR=${address}`,
        `${own}_PORT=${port.containerPort}`,
        `${own}_PROTO=${port.protocol}`,
      ];
    }),
  ];
}

type Port = ReturnType<typeof parsePort>;

/** Orders TCP ports first, then by number: the first port becomes the container's main `ALIAS_PORT` variable. */
function tcpFirst(a: Port, b: Port): number {
  return Number(b.protocol === 'tcp') - Number(a.protocol === 'tcp') || a.containerPort - b.containerPort;
}

function environment({ Env }: Pick<ContainerConfig, 'Env'>): string[] {
  return (Env ?? []).filter((entry) => {
    const [name = '', value] = entry.split('=', 2);
    return value !== undefined && !OWN_VARIABLES.includes(name);
  });
}

/** Returns the link names (`web/alias`) of each linked container, keyed by its id. */
export function linkNamesById(containers: Pick<ContainerSet, 'all'>): Map<string, string[]> {
  const names = new Map<string, string[]>();
  for (const { spec } of containers.all())
    for (const { containerId, alias } of spec.links ?? [])
      names.getOrInsert(containerId, []).push(`${spec.name}/${alias}`);
  return names;
}

interface LinkedHostsModules {
  readonly containers: ContainerSet;
  readonly bundles: { writeEtcFiles(spec: Container['spec'], sandbox: Container['run']['sandbox']): void };
}

/** Rewrites /etc/hosts in the containers that link to `started`, because its address may have changed. */
export function updateLinkedHosts(started: Container, { containers, bundles }: LinkedHostsModules): void {
  for (const { spec, run, hasProcess } of containers.all())
    if (hasProcess && spec.links?.some(({ containerId }) => containerId === started.id))
      bundles.writeEtcFiles(spec, run.sandbox);
}

/** Removes a link for `docker rm --link web/alias`. Throws NOT_FOUND if it does not exist. */
export function removeLink(containers: Pick<ContainerSet, 'find'>, path: string): void {
  const [, name = '', alias = ''] = /^\/?(.+)\/([^/]+)$/.exec(path) ?? [];
  if (name === '') throw invalid(`Conflict, cannot remove the default link name of the container`);
  const container = containers.find(name);
  const links = container.spec.links ?? [];
  if (!links.some((link) => link.alias === alias)) throw new ShoalError('NOT_FOUND', `No such link: ${path}`);
  container.updateSpec({ links: links.filter((link) => link.alias !== alias) });
}
