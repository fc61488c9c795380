import type { ServiceJson } from '#proto/api/docker.ts';
import type { RouteView } from '#proto/api/ingress.ts';
import type { ServiceStatusView } from '#proto/api/observing.ts';
import type { VolumeView } from '#proto/api/volumes.ts';
import { DEPENDENCIES } from '#proto/types/settings/value-types.ts';
import { shortName } from '#proto/types/stacks.ts';
import { hrefOf, objectHref } from '../address.ts';
import { bytesText } from '../format.ts';
import { routeState } from '../lists/routes.ts';
import { volumeState } from '../lists/volumes.ts';
import { tasksText } from '../overview/summary.ts';
import { type State, serviceState } from '../tones.ts';
import type { Edge } from './layout.ts';

export interface StackFacts {
  readonly stack: string;
  /** The stack's own. */
  readonly services: readonly ServiceJson[];
  readonly routes: readonly RouteView[];
  /** Those of the whole cluster. */
  readonly states: readonly ServiceStatusView[];
  readonly volumes: readonly VolumeView[];
}

export interface Box {
  readonly id: string;
  readonly kind: 'route' | 'service' | 'volume';
  readonly name: string;
  readonly href: string;
  readonly state: State;
  readonly detail: string;
}

interface Need extends Edge {
  /** The edge in words: `waits until db is healthy`. */
  readonly text: string;
}

export interface Graph {
  readonly boxes: readonly Box[];
  readonly needs: readonly Need[];
}

interface Link {
  readonly from: Box;
  readonly to: Box;
  readonly text: string;
}

/** The table of settings has it, too, but needs packages that browsers do not get. */
const DEPENDS_ON = 'shoal.depends-on';
const AWAITED = { started: 'has started', healthy: 'is healthy', completed: 'has completed' };

/** Returns a stack's routes, ports, services and volumes, with the services outside it on which it depends. */
export function graphOf(facts: StackFacts): Graph {
  const services = facts.services.toSorted((a, b) => a.Spec.Name.localeCompare(b.Spec.Name));
  const links = [routeLinks, portLinks, dependencyLinks, volumeLinks].flatMap((linksOf) =>
    services.flatMap((service) => linksOf(service, facts)),
  );
  const boxes = [
    ...links.flatMap(({ from, to }) => [from, to]),
    ...services.map(({ Spec }) => serviceBox(Spec.Name, facts)),
  ];
  const needs = links.map(({ from, to, text }) => ({ from: from.id, to: to.id, text }));
  return {
    boxes: [...new Map(boxes.map((box) => [box.id, box])).values()],
    needs: [...new Map(needs.map((need) => [`${need.from} ${need.to}`, need])).values()],
  };
}

function serviceBox(name: string, { stack, states }: StackFacts): Box {
  const found = states.find(({ Name }) => Name === name);
  return {
    id: `service ${name}`,
    kind: 'service',
    name: found?.Stack === stack ? shortName(stack, name) : name,
    href: objectHref('service', name),
    state: found ? serviceState(found.Health) : { tone: 'warning', text: 'not found' },
    detail: found ? tasksText(found).replace('–', '') : '',
  };
}

function routeLinks({ Spec }: ServiceJson, facts: StackFacts): Link[] {
  const to = serviceBox(Spec.Name, facts);
  const linkOf = (host: string, address: string, route: RouteView): Link => {
    const [scheme = '', name = address] = address.split('://');
    const href = hrefOf(['routes'], { q: host });
    const from = { id: `route ${address}`, kind: 'route', name, href, state: routeState(route) } as const;
    return { from: { ...from, detail: name === address ? '' : scheme }, to, text: `leads to ${to.name}` };
  };
  return facts.routes
    .filter(({ Service }) => Service === Spec.Name)
    .flatMap((route) => route.Hosts.map(({ Host, Address }) => linkOf(Host, Address, route)));
}

function portLinks({ Spec, Endpoint }: ServiceJson, facts: StackFacts): Link[] {
  const to = serviceBox(Spec.Name, facts);
  const state = { tone: 'neutral', text: 'published' } as const;
  return (Endpoint?.Ports ?? []).flatMap(({ PublishedPort: port, Protocol: detail }): Link[] => {
    const from = {
      id: `port ${port}/${detail}`,
      kind: 'route',
      name: `port ${port}`,
      href: to.href,
    } as const;
    return port === undefined ? [] : [{ from: { ...from, state, detail }, to, text: `leads to ${to.name}` }];
  });
}

function dependencyLinks({ Spec: { Name, Labels = {} } }: ServiceJson, facts: StackFacts): Link[] {
  return (DEPENDENCIES.parse(Labels[DEPENDS_ON] ?? '', Labels) ?? []).map(
    ({ service, fullNames, condition }) => {
      const found = fullNames.find((name) => facts.states.some((each) => each.Name === name));
      const to = serviceBox(found ?? service, facts);
      return { from: serviceBox(Name, facts), to, text: `waits until ${to.name} ${AWAITED[condition]}` };
    },
  );
}

function volumeLinks({ Spec }: ServiceJson, facts: StackFacts): Link[] {
  const used = facts.volumes.filter(({ Users }) => Users.some(({ Service }) => Service === Spec.Name));
  return used.map((volume) => {
    const { Name, Node, SizeBytes } = volume;
    const to: Box = {
      id: `volume ${Name}`,
      kind: 'volume',
      name: shortName(facts.stack, Name),
      href: objectHref('volume', Name),
      state: volumeState(volume),
      detail: [Node, SizeBytes !== undefined && bytesText(SizeBytes)].filter(Boolean).join(' · '),
    };
    return { from: serviceBox(Spec.Name, facts), to, text: `keeps data in ${to.name}` };
  });
}
