import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { NAMESPACES, type Namespace } from '#proto/types/settings/task-table.ts';
import type { LabelMap } from '#proto/types/specs.ts';
import { sharesNamespace } from './container.ts';
import { type ComposeModel, type ComposeService, entryOf } from './model.ts';
import { type ServiceContext, servicesOf, withoutDots } from './project.ts';
import { splitOnce } from './values.ts';

const COMPLETED = 'service_completed_successfully';

/** Whether another service waits for the end of this one. */
export function isAwaitedToComplete(model: ComposeModel, name: string): boolean {
  return servicesOf(model).some(([, { depends_on }]) => entryOf(depends_on, name)?.condition === COMPLETED);
}

/** Returns the labels for `depends_on`. Services that the file names in `shoal.depends-on` keep their condition. */
export function dependencyLabelOf(context: ServiceContext): LabelMap {
  const { project, service } = context;
  const { label } = SERVICE_SETTINGS.dependsOn;
  const written = service.deploy?.labels?.[label];
  const named = (written ?? '').split(',').map((item) => splitOnce(item.trim(), ':')[0]);
  // Compose adds no dependency for `container:NAME`.
  const hosts = sharingOf(context).flatMap(({ host }) => (host ? [[host, {}] as const] : []));
  const all: NonNullable<ComposeService['depends_on']> = {
    ...Object.fromEntries(hosts),
    ...service.depends_on,
  };
  const items = Object.entries(all).flatMap(([name, { condition }]) => {
    if (entryOf(project.model.services, name) === undefined) return [];
    if (named.includes(withoutDots(name))) return [];
    if (isAwaitedToComplete(project.model, name)) return `${withoutDots(name)}:completed`;
    const awaitsHooks = endsStartWithHooks(project.model, name) && !hosts.some(([host]) => host === name);
    return `${withoutDots(name)}:${condition === 'service_healthy' || awaitsHooks ? 'healthy' : 'started'}`;
  });
  return {
    ...(items.length > 0 && { [label]: [...(written ? [written] : []), ...items].join(',') }),
    ...restartLabelOf(context),
  };
}

/** Compose also sets `restart` for `links`, and for a service whose namespaces are shared. The tasks follow that one anyway. */
function restartLabelOf(context: ServiceContext): LabelMap {
  const { project, service } = context;
  const { label } = SERVICE_SETTINGS.restartWith;
  const hosts = sharingOf(context).map(({ host }) => host);
  const names = Object.entries(service.depends_on ?? {})
    .filter(
      ([name, { restart }]) => restart && entryOf(project.model.services, name) && !hosts.includes(name),
    )
    .map(([name]) => withoutDots(name));
  const written = service.deploy?.labels?.[label];
  return names.length === 0 ? {} : { [label]: [...(written ? [written] : []), ...names].join(',') };
}

/** Compose starts dependents after the `post_start` hooks. Without a health check, a task is healthy at that moment. */
function endsStartWithHooks({ services }: ComposeModel, name: string): boolean {
  const { post_start = [], healthcheck } = entryOf(services, name) ?? {};
  return post_start.length > 0 && healthcheck === undefined;
}

const NAMESPACE_KEYS = { network: 'network_mode', pid: 'pid', ipc: 'ipc' } as const;

/** A namespace that a service takes from another container. */
interface Sharing {
  readonly namespace: Namespace;
  readonly mode: string;
  /** The service of that container; undefined if the file has none. */
  readonly host: string | undefined;
}

function sharingOf({ project, service }: ServiceContext): Sharing[] {
  return NAMESPACES.flatMap((namespace) => {
    const mode = service[NAMESPACE_KEYS[namespace]];
    if (mode === undefined || !sharesNamespace(mode)) return [];
    const [host] =
      servicesOf(project.model).find(
        ([name, { container_name }]) =>
          mode === `service:${name}` || (container_name && mode === `container:${container_name}`),
      ) ?? [];
    return { namespace, mode, host };
  });
}

/** Returns the labels for `network_mode`, `pid` and `ipc`, if they name another service. */
export function joinLabelsOf(context: ServiceContext): LabelMap {
  const sharing = sharingOf(context);
  const first = sharing.find(({ host }) => host !== undefined);
  const problems = sharing.flatMap((each) => {
    const problem = whyUnshareable(context, each, first?.host);
    return problem === undefined ? [] : [{ key: NAMESPACE_KEYS[each.namespace], problem }];
  });
  for (const { key, problem } of problems) context.refuse(key, problem);
  if (first?.host === undefined || problems.length > 0) return {};
  const { deploy, scale } = entryOf(context.project.model.services, first.host) ?? {};
  if (Number(deploy?.replicas ?? scale) > 1)
    context.warn(
      NAMESPACE_KEYS[first.namespace],
      `only the first replica of ${first.host} is joined, as with Compose`,
      'detail',
    );
  return {
    [SERVICE_SETTINGS.joins.label]: withoutDots(first.host),
    [SERVICE_SETTINGS.joinedNamespaces.label]: sharing.map(({ namespace }) => namespace).join(),
  };
}

function whyUnshareable(
  { project, service }: ServiceContext,
  { namespace, mode, host }: Sharing,
  firstHost: string | undefined,
): string | undefined {
  const other = host === undefined ? undefined : entryOf(project.model.services, host);
  if (other === undefined)
    return `${mode} is no service of the file, and a task cannot join another container: write service:NAME, or the container_name of a service`;
  if (host !== firstHost)
    return `a service can share the namespaces of one other, and this one names ${firstHost} and ${host}: choose one`;
  if (isGlobal(service) !== isGlobal(other))
    return `only one of this service and ${host} is global: give both the same \`deploy.mode\``;
  if (namespace === 'ipc' && !/^(shareable|host)$/.test(other.ipc ?? '') && !sharesNamespace(other.ipc ?? ''))
    return `${host} does not share its IPC namespace: give it \`ipc: shareable\``;
  return undefined;
}

function isGlobal({ deploy }: ComposeService): boolean {
  return deploy?.mode?.startsWith('global') === true;
}
