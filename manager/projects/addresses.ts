import { invalid, ShoalError } from '#proto/base/errors.ts';
import { projectOf } from '#proto/types/access/owners.ts';
import { routesOf } from '#proto/types/ingress/labels.ts';
import { HOSTS } from '#proto/types/settings/http-types.ts';
import { bindingOf, type LoopbackPort } from '#proto/types/settings/loopback-ports.ts';
import { settingsOf } from '#proto/types/settings/read.ts';
import type { PortConfig, ServiceSpec } from '#proto/types/specs.ts';
import { DYNAMIC_PORTS } from '../allocator/ports.ts';
import { ROUTED_HOSTS_MAX } from '../control/routes/checks.ts';
import { heldIngressPort } from '../control/routes/ports.ts';
import { RouteBook } from '../orchestrator/routes/book.ts';
import type { StoreView } from '../store/view.ts';
import type { OwnedSpec } from './names.ts';

/* The host names and published ports of projects. */

interface PortRange {
  readonly first: number;
  readonly last: number;
  readonly protocol: string;
}

function rangeOf(text: string): PortRange | undefined {
  const [, first, last = first, protocol = 'tcp'] =
    /^(\d{1,5})(?:-(\d{1,5}))?(?:\/(tcp|udp|sctp))?$/.exec(text) ?? [];
  const range = { first: Number(first), last: Number(last), protocol };
  return range.first >= 1 && range.first <= range.last && range.last <= 65_535 ? range : undefined;
}

/** Returns the normal form of a project's ports, such as `8080` or `9000-9099/udp`. Throws INVALID_ARGUMENT. */
export function parsePorts(text: string): string {
  const range = rangeOf(text);
  if (range === undefined)
    throw invalid(
      `invalid port ${JSON.stringify(text.slice(0, 100))}: expected a port or a range, such as 8080 or 9000-9099/udp`,
    );
  const { first, last, protocol } = range;
  if (first <= DYNAMIC_PORTS.last && last >= DYNAMIC_PORTS.first)
    throw invalid(
      `invalid port ${text}: all projects share the ports ${DYNAMIC_PORTS.first} to ${DYNAMIC_PORTS.last}`,
    );
  return `${first}${last === first ? '' : `-${last}`}${protocol === 'tcp' ? '' : `/${protocol}`}`;
}

export function portsOverlap(one: string, other: string): boolean {
  const [a, b] = [rangeOf(one), rangeOf(other)];
  return a !== undefined && a.protocol === b?.protocol && a.first <= b.last && b.first <= a.last;
}

/** Returns the normal form of a host name or wildcard. Throws INVALID_ARGUMENT. */
export function parseHost(text: string): string {
  const [host, other] = HOSTS.parse(text) ?? [];
  if (host !== undefined && other === undefined) return host;
  throw invalid(
    `invalid host ${JSON.stringify(text.slice(0, 300))}: expected one name, such as shop.example.com or *.example.com`,
  );
}

function covers(pattern: string, host: string): boolean {
  return pattern === host || (pattern.startsWith('*.') && host.endsWith(pattern.slice(1)));
}

export function hostsOverlap(one: string, other: string): boolean {
  return covers(one, other) || covers(other, one);
}

function hostsOf(spec: ServiceSpec): string[] {
  return routesOf(spec).flatMap(({ hosts }) => hosts);
}

function portsOf(ports: readonly PortConfig[] = []): string[] {
  return ports.flatMap(({ publishedPort, protocol }) =>
    publishedPort ? `${publishedPort}/${protocol}` : [],
  );
}

/** What the services of one project, and those of all others, use before a transaction. */
export class Addresses {
  readonly #view: StoreView;
  readonly #project: string;
  readonly #own: readonly ServiceSpec[];
  readonly #others: readonly ServiceSpec[];
  #taken: ReadonlySet<string> | undefined;

  constructor(view: StoreView, specs: readonly OwnedSpec[], project: string) {
    this.#view = view;
    this.#project = project;
    this.#own = specs.filter((each) => each.project === project).map(({ spec }) => spec);
    this.#others = specs.filter((each) => each.project !== project).map(({ spec }) => spec);
  }

  /** Throws FORBIDDEN for a host or port that the project may not have, and CONFLICT for one that others use. */
  check(specs: readonly ServiceSpec[]): void {
    if (specs.some(({ endpoint }) => endpoint?.ports?.length)) this.#checkPorts(specs);
    for (const spec of specs)
      for (const port of settingsOf(spec).loopbackPorts ?? []) throwIf(this.loopbackRefusalOf(spec, port));
    if (specs.some((spec) => routesOf(spec).length > 0)) this.#checkRoutes(specs);
  }

  /** Returns why the project may not publish a port at a loopback address; undefined if it may. */
  loopbackRefusalOf(spec: ServiceSpec, port: LoopbackPort): ShoalError | undefined {
    const [name = ''] = portsOf([port]);
    const isHeld = this.#own.some((own) =>
      settingsOf(own).loopbackPorts?.some((each) => bindingOf(each) === bindingOf(port)),
    );
    return isHeld ? undefined : this.#refusalOf(spec, name, 'choose a port');
  }

  /** Returns why the project may not begin to publish a port, such as `80/tcp`; undefined if it may. */
  #refusalOf(spec: ServiceSpec, port: string, choice: string): ShoalError | undefined {
    const granted = this.#view.projects.get(this.#project)?.ports ?? [];
    const number = Number.parseInt(port, 10);
    const isDynamic = number >= DYNAMIC_PORTS.first && number <= DYNAMIC_PORTS.last;
    const advice = `${choice} from ${DYNAMIC_PORTS.first} to ${DYNAMIC_PORTS.last}`;
    if (!isDynamic && !granted.some((range) => portsOverlap(range, port)))
      return this.#notGranted(spec, 'port', port, advice);
    this.#taken ??= this.#portsOfOthers();
    return this.#taken.has(port) ? inUse(spec, `port ${port}`) : undefined;
  }

  #portsOfOthers(): Set<string> {
    const view = this.#view;
    const allocated = [...view.services.all()].filter(
      (each) => projectOf(view, 'service', each) !== this.#project,
    );
    const ofUsers = view.accessPorts.first();
    return new Set([
      ...[...this.#others, ...allocated].flatMap(({ endpoint }) => portsOf(endpoint?.ports)),
      ...this.#others.flatMap((spec) => portsOf(settingsOf(spec).loopbackPorts)),
      ...(ofUsers?.isEnabled ? [`${ofUsers.port}/tcp`] : []),
    ]);
  }

  /** A project keeps the ports that its services publish, also those that an administrator has given them. */
  #checkPorts(specs: readonly ServiceSpec[]): void {
    const view = this.#view;
    const held = new Set(this.#own.flatMap(({ endpoint }) => portsOf(endpoint?.ports)));
    for (const spec of specs) {
      for (const port of portsOf(spec.endpoint?.ports).filter((each) => !held.has(each)))
        throwIf(this.#refusalOf(spec, port, 'leave the published port out, or choose one'));
      const port = heldIngressPort(view.cluster?.spec, { spec })?.port;
      if (
        port !== undefined &&
        !held.has(`${port}/tcp`) &&
        this.#others.some((other) => hostsOf(other).length > 0)
      )
        throw inUse(spec, `port ${port}/tcp`);
    }
  }

  #checkRoutes(specs: readonly ServiceSpec[]): void {
    const held = new Set(this.#own.flatMap(hostsOf));
    const taken = this.#others.flatMap(hostsOf);
    const book = new RouteBook(this.#view.secrets, this.#others);
    const added = new Set<string>();
    for (const spec of specs) {
      for (const route of routesOf(spec))
        if (book.conflictOfRoute(spec, route) !== undefined)
          throw inUse(spec, `host ${route.hosts.join(' or ')}`);
      for (const host of hostsOf(spec).filter((each) => !held.has(each))) {
        this.#checkHost(spec, host, taken);
        if (taken.length + held.size + added.add(host).size > ROUTED_HOSTS_MAX)
          throw invalid(
            `service ${spec.name}: the routes of the swarm can have ${ROUTED_HOSTS_MAX} hosts: remove some`,
          );
      }
    }
  }

  #checkHost(spec: ServiceSpec, host: string, taken: readonly string[]): void {
    const { projects, cluster, accessPorts } = this.#view;
    // A route could get a public certificate for the name by which users verify the cluster.
    if (accessPorts.first()?.hosts.some((name) => covers(host, name.toLowerCase())))
      throw inUse(spec, `host ${host}`);
    const owner = [...projects.all()].find(({ hosts }) => hosts.some((pattern) => covers(pattern, host)))?.id;
    const isFree =
      owner === undefined && !host.startsWith('*.') && !taken.some((pattern) => covers(pattern, host));
    if (owner !== this.#project && !isFree) throw this.#notGranted(spec, 'host', host, 'choose another host');
    const [holder] = this.#others.flatMap((other) => heldIngressPort(cluster?.spec, { spec: other }) ?? []);
    if (holder !== undefined) throw inUse(spec, `port ${holder.port}/tcp, which routes need,`);
  }

  #notGranted({ name }: ServiceSpec, kind: 'host' | 'port', value: string, advice: string): ShoalError {
    const project = this.#project;
    return new ShoalError(
      'FORBIDDEN',
      `service ${name}: the ${kind} ${value} is not allowed in project ${project}: ${advice}. An administrator can allow it: shoal project update ${project} --${kind === 'host' ? 'domain' : kind} '${value}'`,
    );
  }
}

function throwIf(refusal: ShoalError | undefined): void {
  if (refusal !== undefined) throw refusal;
}

function inUse({ name }: ServiceSpec, what: string): ShoalError {
  return new ShoalError(
    'CONFLICT',
    `service ${name}: ${what} is in use outside the project: choose another, or ask an administrator`,
  );
}
