import { ROUTE_SETTINGS, routeLabel } from '../settings/http-table.ts';
import type { Setting } from '../settings/setting.ts';
import type { LabelMap } from '../specs.ts';
import type { HttpRoute } from './route.ts';

/* Labels of one route that do not fit together. They are refused, because a user may rely on the one without effect. */

type Key = keyof typeof ROUTE_SETTINGS;

/** While `applies`, the label `cause` leaves the labels `excluded` without effect. */
interface Exclusion {
  readonly cause: Key;
  readonly applies: (route: HttpRoute) => boolean;
  readonly excluded: readonly Key[];
  readonly because: string;
}

const KEYS = Object.keys(ROUTE_SETTINGS) as Key[];
const OF_HTTPS: readonly Key[] = ['certificateSecret', 'keySecret', 'issuer', 'hsts'];

const EXCLUSIONS: readonly Exclusion[] = [
  {
    cause: 'protocol',
    applies: ({ protocol }) => protocol === 'tls',
    excluded: allExcept(['hosts', 'port', 'protocol', 'timeoutMs', 'holdMs', 'allow']),
    because: 'connections are passed on undecrypted',
  },
  {
    cause: 'protocol',
    applies: ({ protocol }) => protocol === 'h2c',
    excluded: ['reuse'],
    because: 'HTTP/2 treats all methods alike',
  },
  {
    cause: 'redirectTo',
    applies: ({ redirectTo }) => redirectTo !== undefined,
    excluded: allExcept(['hosts', 'path', 'redirectTo', 'https', ...OF_HTTPS]),
    because: 'every request is redirected',
  },
  {
    cause: 'https',
    applies: ({ https }) => https === 'off',
    excluded: OF_HTTPS,
    because: 'only plain HTTP is served',
  },
  {
    cause: 'certificateSecret',
    applies: ({ certificateSecret }) => certificateSecret !== undefined,
    excluded: ['issuer'],
    because: 'no certificate is ordered',
  },
];

function allExcept(kept: readonly Key[]): Key[] {
  return KEYS.filter((key) => !kept.includes(key));
}

/** Returns why a route's labels do not fit together. `labels` are valid, and spelt as those of the unnamed route. */
export function combinationProblem(route: HttpRoute, labels: LabelMap): string | undefined {
  const named = (label: string): string => routeLabel(route.name, label);
  const shown = (key: Key): string =>
    `${named(ROUTE_SETTINGS[key].label)}=${labels[ROUTE_SETTINGS[key].label]}`;
  const given = KEYS.filter((key) => ROUTE_SETTINGS[key].label in labels);
  for (const key of given) {
    const { needs }: Setting = ROUTE_SETTINGS[key];
    const missing = [ROUTE_SETTINGS.hosts.label, needs].find((label) => label && !(label in labels));
    if (missing !== undefined) return `label ${shown(key)}: needs the label ${named(missing)}`;
  }
  for (const { cause, applies, excluded, because } of EXCLUSIONS) {
    const key = applies(route) && given.find((each) => excluded.includes(each) && !isOff(each, labels));
    if (key)
      return `label ${shown(key)} has no effect with ${shown(cause)}, because ${because}: remove one of them`;
  }
  if (route.stripsPath && route.path === '/')
    return `label ${shown('stripsPath')}: needs a path to strip, in the label ${named(ROUTE_SETTINGS.path.label)}`;
  if (redirectsToItself(route))
    return `label ${shown('redirectTo')}: the route would redirect to itself: remove that host from ${named(ROUTE_SETTINGS.hosts.label)}`;
  return undefined;
}

function isOff(key: Key, labels: LabelMap): boolean {
  const { label, type } = ROUTE_SETTINGS[key];
  return type.parse(labels[label] ?? '') === false;
}

/** A target with a longer path, or below a wildcard, may belong to another route. */
function redirectsToItself({ redirectTo = '', hosts, path, https }: HttpRoute): boolean {
  const scheme = https === 'off' ? 'http' : 'https?';
  const target = redirectTo.replace(new RegExp(`^${scheme}://`), '');
  return hosts.some((host) => target === (path === '/' ? host : host + path));
}
