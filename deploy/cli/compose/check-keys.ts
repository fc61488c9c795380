import { isJsonObject } from '#proto/base/json.ts';
import type { Findings, Report } from '#proto/text/deployment-problems.ts';
import { isParent, joinKeys, ruleOf } from './keys.ts';
import type { ComposeModel } from './model.ts';
import { servicesOf } from './project.ts';

/** A place in the model: its path in the table of keys, and its name for the user. */
interface Place {
  readonly path: string;
  readonly key: string;
}

const SHOAL_EXTENSIONS = [
  'x-shoal-cluster',
  'x-shoal-shared-secrets',
  'services.*.secrets.x-shoal-environment',
  'services.*.volumes.x-shoal-path',
  'services.*.volumes.x-shoal-labels',
  'secrets.*.x-shoal-decrypt',
  'configs.*.x-shoal-decrypt',
];

/** Reports the keys that the table refuses, warns of or does not know. */
export function checkKeys(model: ComposeModel, findings: Findings): void {
  const { services: _services, ...others } = model;
  checkChildren(others, { path: '', key: '' }, findings.reportFor());
  for (const [name, service] of servicesOf(model))
    checkChildren(service, { path: 'services.*', key: '' }, findings.reportFor(name));
}

function checkChildren(value: unknown, parent: Place, report: Report): void {
  if (Array.isArray(value)) for (const item of value) checkChildren(item, parent, report);
  if (!isJsonObject(value)) return;
  const anyName = joinKeys(parent.path, '*');
  for (const [name, child] of Object.entries(value)) {
    const key = joinKeys(parent.key, name);
    if (isParent(anyName)) checkChildren(child, { path: anyName, key }, report);
    else if (name.startsWith('x-')) checkExtension(name, { path: joinKeys(parent.path, name), key }, report);
    else checkKey(child, { path: joinKeys(parent.path, name), key }, report);
  }
}

function checkKey(value: unknown, place: Place, report: Report): void {
  const rule = ruleOf(place.path);
  if (isParent(place.path)) checkChildren(value, place, report);
  else if (rule === undefined)
    report.refuse(
      place.key,
      'this release of Shoal does not know the key, and would deploy without it: remove it',
    );
  else if (rule.verdict === 'warned') report.warn(place.key, `has no effect: ${rule.note}`, rule.level);
  else if (rule.verdict === 'refused') report.refuse(place.key, rule.note);
}

/** Extensions belong to other programs or hold YAML anchors, unless they are meant for Shoal. */
function checkExtension(name: string, { path, key }: Place, report: Report): void {
  if (name.startsWith('x-shoal') && !SHOAL_EXTENSIONS.includes(path))
    report.warn(
      key,
      "has no effect: Shoal's extensions are `x-shoal-cluster` and `x-shoal-shared-secrets` at the top level, `x-shoal-environment` in an item of a service's `secrets`, `x-shoal-path` and `x-shoal-labels` in an item of its `volumes`, and `x-shoal-decrypt` in a secret or config",
    );
}

/** Returns the paths of the values in the model, or a part of it, for which `matches` holds. Lists do not count. */
export function findValues(
  value: unknown,
  matches: (value: unknown) => boolean,
  path: readonly string[] = [],
): (readonly string[])[] {
  if (matches(value)) return [path];
  if (Array.isArray(value)) return value.flatMap((item) => findValues(item, matches, path));
  if (!isJsonObject(value)) return [];
  return Object.entries(value).flatMap(([key, child]) => findValues(child, matches, [...path, key]));
}

/** Refuses the value at a path that `findValues` has returned. */
export function refuseAt(findings: Findings, path: readonly string[], message: string): void {
  const [section, service, ...keys] = path;
  if (section === 'services') findings.reportFor(service).refuse(keys.join('.'), message);
  else findings.reportFor().refuse(path.join('.'), message);
}
