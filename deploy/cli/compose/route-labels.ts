import { ROUTE_FILES } from '#proto/types/ingress/files.ts';
import { isRuleLabel } from '#proto/types/network-rules.ts';
import {
  ROUTE_PREFIX,
  ROUTE_SETTINGS,
  routeLabel,
  splitRouteLabel,
} from '#proto/types/settings/http-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { type ComposeModel, type ComposeService, entryOf } from './model.ts';
import { objectNameOf, type ServiceContext, servicesOf } from './project.ts';

/*
 * The labels of routes and of network rules in a Compose file. They count under `labels`, too, where users of Compose have those
 * of other proxies.
 */

type Section = 'secrets' | 'configs';

function writtenLabels({ labels, deploy }: ComposeService): [string, string][] {
  return Object.entries({ ...labels, ...deploy?.labels }).filter(([label]) => label.startsWith(ROUTE_PREFIX));
}

export function hasRouteLabels(service: ComposeService): boolean {
  return writtenLabels(service).length > 0;
}

/** Returns the entries of `labels` that stay labels of the containers. */
export function containerLabelsOf(labels: LabelMap = {}): LabelMap {
  return Object.fromEntries(
    Object.entries(labels).filter(([label]) => !label.startsWith(ROUTE_PREFIX) && !isRuleLabel(label)),
  );
}

/** Returns the labels with a service's network rules. */
export function ruleLabelsOf({ labels, deploy }: ComposeService): LabelMap {
  return Object.fromEntries(
    Object.entries({ ...labels, ...deploy?.labels }).filter(([label]) => isRuleLabel(label)),
  );
}

/** Returns the labels of a service's routes and network rules, as the cluster understands them. */
export function routeLabelsOf(context: ServiceContext): LabelMap {
  const written = [...writtenLabels(context.service), ...Object.entries(ruleLabelsOf(context.service))];
  for (const [label, value] of written)
    if ((context.service.labels?.[label] ?? value) !== value)
      context.refuse(`labels.${label}`, 'has another value in deploy.labels: remove one of them');
  const labels = Object.fromEntries(
    written.map(([label, value]) => [label, clusterValue(context, label, value)]),
  );
  warnOfPublishedPorts(context, labels);
  return { ...exposedPortLabels(context.service, labels), ...labels };
}

/** A route to the left side of `8080:80` would wait for that port until the deployment's deadline. */
function warnOfPublishedPorts({ service: { ports = [] }, warn }: ServiceContext, labels: LabelMap): void {
  for (const [label, value] of Object.entries(labels)) {
    if (splitRouteLabel(label)?.unnamed !== ROUTE_SETTINGS.port.label) continue;
    const port = ports.find(({ published }) => published === value);
    if (port !== undefined && !ports.some(({ target }) => String(target) === value))
      warn(
        `labels.${label}`,
        `${value} is a published port, but a route needs the port inside the container: write ${port.target}, unless the program also listens on ${value}`,
      );
  }
}

/** The cluster finds `STACK_KEY` by its key, but not a secret or config that the file gives another name. */
function clusterValue({ project }: ServiceContext, label: string, value: string): string {
  const section = sectionOf(label);
  const object = section && entryOf(project.model[section], value);
  const name = object && objectNameOf(project, value, object);
  return name === undefined || name === `${project.stack}_${value}` ? value : name;
}

/** If `expose` has one TCP port, that is the port of each route that names none. */
function exposedPortLabels({ expose = [] }: ComposeService, labels: LabelMap): LabelMap {
  const [port, ...others] = expose.map(String).filter((each) => !/\/(udp|sctp)$/.test(each));
  if (port === undefined || others.length > 0 || !/^\d+(\/tcp)?$/.test(port)) return {};
  const routes = Object.keys(labels)
    .flatMap((label) => splitRouteLabel(label) ?? [])
    .filter(({ unnamed }) => unnamed === ROUTE_SETTINGS.hosts.label)
    .filter(({ route }) => !(routeLabel(route, ROUTE_SETTINGS.redirectTo.label) in labels));
  return Object.fromEntries(
    routes.map(({ route }) => [routeLabel(route, ROUTE_SETTINGS.port.label), port.replace('/tcp', '')]),
  );
}

function sectionOf(label: string): Section | undefined {
  const unnamed = splitRouteLabel(label)?.unnamed;
  const [kind] = ROUTE_FILES.find(([, key]) => ROUTE_SETTINGS[key].label === unnamed) ?? [];
  return kind && `${kind}s`;
}

/** Returns the secrets, or configs, that labels of routes name, whether the file declares them or not. */
export function keysNamedByRoutes(model: ComposeModel, section: Section): string[] {
  return servicesOf(model)
    .flatMap(([, service]) => writtenLabels(service))
    .flatMap(([label, value]) => (sectionOf(label) === section ? value : []));
}
