import { refused } from '#proto/base/errors.ts';
import type { Findings } from '#proto/text/deployment-problems.ts';
import { CLUSTER_DOMAIN } from '#proto/types/access/image-names.ts';
import { sharedPrefixOf } from '#proto/types/previews.ts';
import { ROUTE_PREFIX, ROUTE_SETTINGS, splitRouteLabel } from '#proto/types/settings/http-table.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { type ComposeData, type ComposeModel, type ComposeService, entryOf, type Named } from '../model.ts';
import { servicesOf } from '../project.ts';
import type { LoadOpts } from '../project-files.ts';
import { hasRouteLabels } from '../route-labels.ts';
import { previewHostsOf, previewVariablesOf, routesOfService, withHosts } from './hosts.ts';

/* Turns the model of production into that of a preview. The managers refuse what still reaches outside it. */

const IDLE = '15m';

/** One task has no use for the first three; the others belong to the hosts or ports of production. */
const DROPPED_LABELS =
  /^shoal\.(autoscale\.(?!idle$)|update\.canary|placement\.rebalance|network\.proxy-protocol|http\.(.+\.)?(certificate|key|hsts)$)/;

interface Context {
  readonly model: ComposeModel;
  readonly hosts: ReadonlyMap<string, string>;
  readonly variables: Readonly<Record<string, string>>;
}

/** Returns the model with the services of the preview that `opts` name; otherwise as it is. */
export function withPreviewServices(model: ComposeModel, opts: LoadOpts, findings: Findings): ComposeModel {
  const { name: stack, preview } = opts;
  if (stack === undefined || preview === undefined) return model;
  const { warn } = findings.reportFor();
  const hasRoutes = servicesOf(model).some(([, service]) => hasRouteLabels(service));
  if (!hasRoutes)
    warn(
      '',
      'the preview has no address, because no service has a route, and Shoal drops the published ports of previews: give a service the label shoal.http.host=$SHOAL_PREVIEW_HOST in compose.preview.yaml',
    );
  else if (preview.domain === undefined)
    throw refused(
      `project ${preview.project} has no domain for previews. An administrator can give it one: shoal project update ${preview.project} --preview-domain preview.example.com`,
    );
  const hosts = previewHostsOf(model, stack, preview.domain ?? '');
  const context = { model, hosts: preview.domain ? hosts : new Map(), variables: previewVariablesOf(opts) };
  return {
    ...model,
    services: mapValues(model.services, (service, name) => previewService(context, name, service)),
  };
}

function previewService(context: Context, name: string, service: ComposeService): ComposeService {
  const { labels, deploy, environment, build, image } = service;
  const inText = (text: string | null): string | null => text && withHosts(text, context.hosts);
  const { ports: _ports, ...rest } = service;
  const { cache_to: _cache, ...ownBuild } = build ?? {};
  const isBuilt = servicesOf(context.model).some(([, other]) => other.build && other.image === image);
  const changed = {
    ...rest,
    environment: { ...context.variables, ...mapValues(environment, inText) },
    ...(labels && { labels: previewLabels(context, labels) }),
    ...(deploy?.labels && { deploy: { ...deploy, labels: previewLabels(context, deploy.labels) } }),
    ...(build && {
      build: { ...ownBuild, args: mapValues(build.args, inText), tags: (build.tags ?? []).map(withoutOwner) },
    }),
    ...(image && isBuilt && { image: withoutOwner(image) }),
  };
  return routesOfService(service).some(({ redirectTo }) => !redirectTo)
    ? withOneTask(context, name, changed)
    : changed;
}

/** A name that says whose image it is would not get the preview's prefix, and would move the tag of production. */
function withoutOwner(image: string): string {
  return image.startsWith(`${CLUSTER_DOMAIN}/`) ? image.slice(CLUSTER_DOMAIN.length + 1) : image;
}

function previewLabels({ hosts }: Context, labels: Named<string>): Named<string> {
  const kept = Object.entries(labels).filter(([label]) => !DROPPED_LABELS.test(label));
  const changed = (label: string, value: string): string => {
    const isHosts = splitRouteLabel(label)?.unnamed === ROUTE_SETTINGS.hosts.label;
    const normal = isHosts ? (ROUTE_SETTINGS.hosts.type.parse(value)?.join(',') ?? value) : value;
    return label.startsWith(ROUTE_PREFIX) ? withHosts(normal, hosts) : value;
  };
  return {
    ...Object.fromEntries(kept.map(([label, value]) => [label, changed(label, value)])),
    ...(SERVICE_SETTINGS.schedule.label in labels && { [SERVICE_SETTINGS.suspended.label]: 'true' }),
  };
}

/** Only a request to a route wakes a service, so one that others depend on stays awake. */
function withOneTask(
  { model }: Context,
  name: string,
  { scale: _, ...service }: ComposeService,
): ComposeService {
  const { deploy } = service;
  const isNeeded = servicesOf(model).some(([, { depends_on }]) => entryOf(depends_on, name) !== undefined);
  const labels = { ...(!isNeeded && { [SERVICE_SETTINGS.idleMs.label]: IDLE }), ...deploy?.labels };
  return { ...service, deploy: { ...deploy, mode: 'replicated', replicas: '1', labels } };
}

/** Returns the model with the networks, volumes, secrets and configs of the preview that `opts` name; otherwise as it is. */
export function withPreviewObjects(
  model: ComposeModel,
  { preview }: LoadOpts,
  findings: Findings,
): ComposeModel {
  if (preview === undefined) return model;
  const { warn } = findings.reportFor();
  const data = ({ name, ...object }: ComposeData, key: string): ComposeData => {
    const shared = (name ?? key).startsWith(sharedPrefixOf(preview)) ? name : sharedPrefixOf(preview) + key;
    return object.external ? { ...object, name: shared ?? key } : object;
  };
  const networks = mapValues(model.networks, ({ name, external, ipam: _, ...network }, key) => {
    if (external)
      warn(
        `networks.${key}`,
        `the preview gets a network of its own instead of ${name}, and reaches no service there`,
      );
    return network;
  });
  const volumes = mapValues(model.volumes, (volume) => {
    const { name: _, driver: _driver, driver_opts: _options, ...own } = volume;
    return volume.external ? volume : own;
  });
  return {
    ...model,
    networks,
    volumes,
    secrets: mapValues(model.secrets, data),
    configs: mapValues(model.configs, data),
  };
}

function mapValues<From, To>(
  entries: Named<From> | undefined,
  map: (value: From, key: string) => To,
): Named<To> {
  return Object.fromEntries(Object.entries(entries ?? {}).map(([key, value]) => [key, map(value, key)]));
}
