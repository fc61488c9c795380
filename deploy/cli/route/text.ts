import type { CertificateView, RouteHostView, RouteTaskView, RouteView } from '#proto/api/ingress.ts';
import { ShoalError } from '#proto/base/errors.ts';
import { humanAge } from '#proto/text/age.ts';

export const HEADINGS = ['ADDRESS', 'ROUTE', 'STATE', 'TASKS', 'NODES', 'CERTIFICATE', 'EXPIRES'];

/** Returns a row for each host of each route, in order of address. */
export function rowsOf(routes: readonly RouteView[], nowMs: number): string[][] {
  const rows = routes.flatMap((route) => {
    const { Hosts, State, Tasks, RedirectTo, Nodes, Protocol } = route;
    const tasks = RedirectTo === undefined ? `${Tasks.filter(({ Active }) => Active).length}` : 'redirect';
    const hosts: readonly RouteHostView[] = Hosts.length > 0 ? Hosts : [{ Host: '', Address: '-' }];
    return hosts.map(({ Address, Certificate }) => [
      Address,
      nameOf(route),
      State,
      tasks,
      `${Nodes.Serving}/${Nodes.Total}`,
      Certificate ? certificateText(Certificate) : Protocol === 'tls' ? "the tasks' own" : '-',
      endText(Certificate?.NotAfter, nowMs),
    ]);
  });
  return rows.sort(([a = ''], [b = '']) => (a < b ? -1 : 1));
}

function certificateText({ State, Source, Provisional }: CertificateView): string {
  return `${State} (${Source}${Provisional ? ', provisional meanwhile' : ''})`;
}

function endText(notAfter: string | undefined, nowMs: number): string {
  if (notAfter === undefined) return '-';
  const endMs = Date.parse(notAfter);
  return endMs > nowMs ? `in ${humanAge(nowMs, endMs).toLowerCase()}` : `${humanAge(endMs, nowMs)} ago`;
}

/** A problem names at most this many routes or hosts and counts the rest. */
const SUBJECTS_NAMED_MAX = 3;

/** Returns a line for each problem of the routes and their certificates, which many of them may share. */
export function problemLines(routes: readonly RouteView[]): string[] {
  const problems = routes.flatMap((route) => [
    ...route.Problems.map((text) => ({ subject: nameOf(route), text })),
    ...route.Hosts.flatMap(({ Host, Certificate }) =>
      Certificate?.Message === undefined
        ? []
        : [{ subject: Host, text: `certificate: ${Certificate.Message}` }],
    ),
  ]);
  return [...Map.groupBy(problems, ({ text }) => text)].map(([text, group]) => {
    const subjects = [...new Set(group.map(({ subject }) => subject))];
    const more = subjects.length - SUBJECTS_NAMED_MAX;
    return `${subjects.slice(0, SUBJECTS_NAMED_MAX).join(', ')}${more > 0 ? ` and ${more} more` : ''}: ${text}`;
  });
}

export function detailLines(route: RouteView): string[] {
  const { State, Nodes, Hosts, Labels, Tasks, Problems } = route;
  const section = (title: string, lines: readonly string[]): string[] =>
    lines.length === 0 ? [] : [`${title}:`, ...lines.map((line) => `  ${line}`)];
  return [
    `Route ${nameOf(route)}: ${State}, on ${Nodes.Serving} of ${Nodes.Total} ingress nodes`,
    ...section('Problems', Problems),
    ...section('Addresses', Hosts.flatMap(hostLines)),
    ...section('Tasks', Tasks.map(taskLine)),
    ...section(
      'Labels',
      Object.entries(Labels).map(([label, value]) => `${label}=${value}`),
    ),
  ];
}

function hostLines({ Address, Certificate }: RouteHostView): string[] {
  if (Certificate === undefined) return [Address];
  const { Issuer, NotAfter, RenewAt, RetryAt, Message } = Certificate;
  const facts = {
    Certificate: certificateText(Certificate),
    Issuer,
    Expires: NotAfter,
    Renewal: RenewAt,
    'Next attempt': RetryAt,
    Message,
  };
  return [Address, ...Object.entries(facts).flatMap(([name, value]) => (value ? `  ${name}: ${value}` : []))];
}

function taskLine({ Name, Node, Port, Active, Canary }: RouteTaskView): string {
  const facts = [
    Port === undefined ? 'no port' : `port ${Port}`,
    Canary && 'canary',
    !Active && 'gets no new requests',
  ];
  return `${Name} on ${Node}: ${facts.filter(Boolean).join(', ')}`;
}

export function nameOf({ Service, Name }: RouteView): string {
  return Name === '' ? Service : `${Service}/${Name}`;
}

/**
 * Returns the routes that a user means: those of a service, the one with a name, those of a host, or the one that gets the
 * requests for an address with a path. Throws if there is none.
 */
export function chosenRoutes(routes: readonly RouteView[], ref: string): RouteView[] {
  const named = routes.filter((route) => [route.Service, route.ServiceID, nameOf(route)].includes(ref));
  const chosen = named.length > 0 ? named : servingRoutes(routes, ref);
  if (chosen.length === 0)
    throw new ShoalError('NOT_FOUND', `no such route: ${ref}. "shoal route ls" lists all`);
  return chosen;
}

function servingRoutes(routes: readonly RouteView[], ref: string): RouteView[] {
  const address = ref.replace(/^https?:\/\//, '');
  const url = URL.parse(`http://${address}`);
  if (url === null) return [];
  const host = url.hostname.replace(/\.$/, '');
  const [exact = [], wildcard = []] = [host, host.replace(/^[^.]+\./, '*.')].map((pattern) =>
    routes.filter(({ Hosts }) => Hosts.some(({ Host }) => Host === pattern)),
  );
  if (!address.includes('/')) return exact.length > 0 ? exact : wildcard;
  const matching = (candidates: readonly RouteView[]): RouteView[] =>
    candidates
      .filter(({ Path }) => Path === '/' || `${url.pathname}/`.startsWith(`${Path}/`))
      .sort((a, b) => b.Path.length - a.Path.length);
  return [...matching(exact), ...matching(wildcard)].slice(0, 1);
}
