import { BACKEND_NAME } from './config/names.ts';
import type { IngressPlan } from './ingress-plan.ts';

/*
 * HAProxy gets new backends only by a reload, so some are declared in advance. A backend serves one route until the next
 * reload: requests that wait in it must never reach the tasks of another.
 */

/** For routes with default options. */
const SPARES_MIN = 32;
/** Options that several routes share get one spare backend for this many routes. */
const ROUTES_PER_SPARE = 4;

export interface DeclaredBackends extends Pick<IngressPlan, 'assignment'> {
  /** By name. Those that the assignment does not name are spare. */
  readonly backends: ReadonlyMap<string, { readonly section: string }>;
}

/** The template of each route's section, by `routeKey`. */
type Templates = ReadonlyMap<string, string>;

/** Returns a backend for each route. If `previous` has enough fitting backends, the result declares the same ones. */
export function assignBackends(
  templates: Templates,
  defaultTemplate: string,
  previous: DeclaredBackends = { assignment: {}, backends: new Map() },
): DeclaredBackends {
  const assignment = previous.backends.size === 0 ? undefined : withinDeclared(templates, previous);
  if (assignment === undefined) return declareAnew(templates, defaultTemplate, previous);
  return { assignment, backends: previous.backends };
}

function sectionOf(template: string, name: string): string {
  return template.replaceAll(BACKEND_NAME, name);
}

function withinDeclared(
  templates: Templates,
  { assignment, backends }: DeclaredBackends,
): DeclaredBackends['assignment'] | undefined {
  const spares = new Set(backends.keys()).difference(new Set(Object.values(assignment)));
  const taken: [string, string][] = [];
  for (const [route, template] of templates) {
    const fits = (name: string): boolean => backends.get(name)?.section === sectionOf(template, name);
    const own = assignment[route];
    if (own !== undefined && fits(own)) continue;
    const spare = own === undefined ? spares.values().find(fits) : undefined;
    if (spare === undefined) return undefined;
    spares.delete(spare);
    taken.push([route, spare]);
  }
  return taken.length === 0 ? assignment : { ...assignment, ...Object.fromEntries(taken) };
}

/** Routes keep the names of their backends, by which the requests of old workers are counted. */
function declareAnew(
  templates: Templates,
  defaultTemplate: string,
  previous: DeclaredBackends,
): DeclaredBackends {
  let number = previous.backends.keys().reduce((max, name) => Math.max(max, Number(name.slice(1))), 0);
  const backends = new Map<string, { section: string }>();
  const declare = (template: string, name = `b${++number}`): string => {
    backends.set(name, { section: sectionOf(template, name) });
    return name;
  };
  const assignment: Record<string, string> = {};
  for (const [route, template] of templates)
    assignment[route] = declare(template, previous.assignment[route]);
  for (const [template, count] of spareCounts(templates, defaultTemplate))
    for (let spare = 0; spare < count; spare++) declare(template);
  return { assignment, backends };
}

function spareCounts(templates: Templates, defaultTemplate: string): Map<string, number> {
  const counts = new Map<string, number>();
  for (const [template, { length }] of Map.groupBy(templates.values(), (template) => template))
    if (length > 1) counts.set(template, Math.ceil(length / ROUTES_PER_SPARE));
  return counts.set(defaultTemplate, Math.max(counts.get(defaultTemplate) ?? 0, SPARES_MIN));
}
