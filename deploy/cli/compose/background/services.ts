import { memoize } from '#proto/base/memoize.ts';
import { SERVICE_SETTINGS } from '#proto/types/settings/table.ts';
import { sharesNamespace } from '../container.ts';
import { becomesJob } from '../deploy.ts';
import { projectPathOf } from '../folders/binds.ts';
import { type ComposeService, entryOf } from '../model.ts';
import { type Project, serviceNameOf, servicesOf, withoutDots } from '../project.ts';
import { hasRouteLabels } from '../route-labels.ts';

/*
 * Finds the services that get no requests. One of them may be a scheduler, which does its work twice while it overlaps its
 * successor. All others start their new task first, so that no request fails.
 */

type Entry = readonly [name: string, service: ComposeService];
type TextReader = (path: string) => readonly string[];

const PROXY_LABEL = /^(traefik\.|caddy($|[._]))/;
/** The ends of the words that precede a host in settings, such as `fastcgi_pass`, `DB_HOST` and `-h`. */
const BEFORE_HOST = String.raw`(?:host(?:name|s)?|servers?|_pass|proxy(?: [/@*]\S{0,99})?|upstreams?|backends?|addr(?:ess)?|\s-h|set \$\w{1,99})`;

/** Returns the full names of the services whose files choose no order, and show no sign that they serve others. */
export function backgroundServicesOf(project: Project, textsBelow: TextReader): string[] {
  const all = servicesOf(project.model);
  const read = memoize(new Map<string, readonly string[]>(), textsBelow);
  const isUsed = (entry: Entry): boolean => {
    const others = all.filter((other) => other !== entry);
    const host = hostPattern(project, entry);
    return (
      others.some(([, other]) => dependsOn(other, entry[0])) ||
      others.some((other) => settingsOf(project, other, read).some((text) => host.test(text)))
    );
  };
  return all
    .filter(([name, service]) => !becomesJob({ project, name, service }) && !decidesOverlap(service))
    .filter((entry) => !isReachable(project, entry[1]) && !isUsed(entry))
    .map(([name]) => serviceNameOf(project, name));
}

/** Whether the files choose an order, or let several tasks run at once anyway. */
function decidesOverlap({ deploy = {}, scale }: ComposeService): boolean {
  return (
    deploy.update_config?.order !== undefined ||
    deploy.rollback_config?.order === 'start-first' ||
    Number(deploy.replicas ?? scale) > 1 ||
    Object.keys(deploy.labels ?? {}).some((label) => label.startsWith('shoal.autoscale.'))
  );
}

/** Whether the service's own keys offer it to clients, which may be outside the project. */
function isReachable({ model }: Project, service: ComposeService): boolean {
  const {
    ports = [],
    expose = [],
    networks = { default: null },
    network_mode = '',
    environment = {},
  } = service;
  const labels = { ...service.labels, ...service.deploy?.labels };
  return (
    ports.length + expose.length > 0 ||
    hasRouteLabels(service) ||
    (labels['traefik.enable'] !== 'false' && Object.keys(labels).some((label) => PROXY_LABEL.test(label))) ||
    Boolean(environment['VIRTUAL_HOST']) ||
    sharesNamespace(network_mode) ||
    Object.entries(networks).some(
      ([key, use]) => use?.aliases?.length || entryOf(model.networks, key)?.external,
    )
  );
}

/** Compose has added `links` and shared namespaces to `depends_on`. */
function dependsOn({ depends_on, deploy }: ComposeService, name: string): boolean {
  const listed = deploy?.labels?.[SERVICE_SETTINGS.dependsOn.label]?.split(',') ?? [];
  return (
    entryOf(depends_on, name) !== undefined ||
    listed.some((item) => item.trim().split(':')[0] === withoutDots(name))
  );
}

/** Matches a name of the service where it stands for a host. The bare word says little: `celery beat` calls no service beat. */
function hostPattern(project: Project, [name, { container_name, hostname }]: Entry): RegExp {
  const names = [name, container_name, hostname, serviceNameOf(project, name), `${project.stack}-${name}-1`];
  const escaped = names.flatMap((each) => (each ? RegExp.escape(each) : []));
  const host = String.raw`(?<![\w.-])(?:tasks\.)?(?:${escaped.join('|')})(?![\w.-])`;
  const forms = [
    String.raw`(?::\/\/|\w@)${host}`,
    String.raw`${host}(?::[\d$\{]| \d+(?![\w*/])|["'], ?\d\d)`,
    String.raw`${BEFORE_HOST}[ \t"'=:>[]{1,40}${host}`,
    String.raw`\b(?:curl|wget|nc|ping) (?:[^\n;|&]{0,200} )?${host}`,
    String.raw`^(?:[\w.-]+,)*${host}(?:,|$)`,
  ];
  return new RegExp(forms.join('|'), 'i');
}

/** Returns the texts from which a service may learn the names of others. */
function settingsOf(project: Project, [name, service]: Entry, read: TextReader): string[] {
  const { environment, labels, deploy, build, command, entrypoint, volumes = [] } = service;
  const data = (['configs', 'secrets'] as const).flatMap((section) =>
    (service[section] ?? []).flatMap(({ source }) => entryOf(project.model[section], source) ?? []),
  );
  const paths = [
    ...data.map(({ file }) => file),
    ...volumes.map((mount) => projectPathOf(project, name, mount)),
    build?.context,
  ];
  const textsAt = (path: string): readonly string[] => {
    const plain = project.decrypted?.get(path);
    return plain ? [Buffer.from(plain).toString()] : read(path);
  };
  return [
    ...[environment, labels, deploy?.labels, build?.args].flatMap((values) => Object.values(values ?? {})),
    `${entrypoint?.join(' ') ?? ''} ${command?.join(' ') ?? ''}`,
    build?.dockerfile_inline,
    ...data.map(({ content, environment: variable = '' }) => content ?? project.variables.get(variable)),
    ...paths.flatMap((path) => (path === undefined ? [] : textsAt(path))),
  ].filter((text) => typeof text === 'string');
}
