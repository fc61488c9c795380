import type { RouteView } from '#proto/api/ingress.ts';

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
  if (chosen.length === 0) throw new Error(`no such route: ${ref}. "shoal route ls" lists all`);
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
